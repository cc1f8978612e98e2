#!/bin/sh
# Does the work that handler.sh accepted: worker.sh TOKEN ORDER. Any process with a token from "lockrun acquire" can renew and
# release that lease.
set -u
token=${1:?usage: worker.sh TOKEN ORDER} order=${2:?usage: worker.sh TOKEN ORDER}
key=order-$order work=${WORK:-/usr/local/bin/process-order}

# 79: the lease expired before the work began, and another request may have been accepted since.
lockrun renew --key "$key" --token "$token" || exit $?
"$work" "$order" "$token" &
job=$!
# Renew until the work finishes, and stop it if the lease is definitely lost. If the store is unavailable (69), the work
# continues, but is protected only until the lease expires, so choose --ttl accordingly.
while kill -0 "$job" 2>/dev/null; do
	sleep "${EVERY:-60}"
	kill -0 "$job" 2>/dev/null || break
	lockrun renew --key "$key" --token "$token"
	case $? in
	79) kill "$job"; wait "$job"; exit 79 ;;
	esac
done
wait "$job"
code=$?
lockrun release --key "$key" --token "$token" || exit $?
exit "$code"
