#!/bin/sh
# Does the work that handler.sh accepted: worker.sh TOKEN ORDER. Any process with a token from "lockrun acquire" can
# renew and release that lease.
set -u
token=${1:?usage: worker.sh TOKEN ORDER}
order=${2:?usage: worker.sh TOKEN ORDER}
key=order-$order
work=${WORK:-/usr/local/bin/process-order}
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod
export LOCKRUN_BACKEND

# keep_lease renews the lease. It sends SIGTERM to this script if the lease is lost, or if the store is unavailable (exit code
# 69) for about half of the TTL.
keep_lease() {
	failures=0
	while [ "$failures" -lt 5 ]; do
		sleep "${EVERY:-60}"
		kill -0 "$job" 2>/dev/null || return

		lockrun renew --key "$key" --token "$token"
		case $? in
		0) failures=0 ;;
		69) failures=$((failures + 1)) ;;
		*) break ;;
		esac
	done
	kill $$
}

# stop_work sends SIGTERM to the job's remaining processes, and SIGKILL after ten seconds.
stop_work() {
	kill -TERM "-$job" || return
	for _ in $(seq 100); do
		sleep 0.1
		kill -0 "-$job" || return
	done
	kill -KILL "-$job"
}

# Exit code 79 means that the lease expired before the work began, so another request may have been accepted since.
lockrun renew --key "$key" --token "$token" || exit

trap : HUP INT PIPE TERM # a signal only interrupts the wait below, so the cleanup still runs
setsid "$work" "$order" "$token" & # in a process group of its own, so that its children can be stopped too
job=$!
keep_lease &
keeper=$!

wait "$job"
code=$?
stop_work 2>/dev/null
kill "$keeper" 2>/dev/null

lockrun release --key "$key" --token "$token" --status "$code" || exit
exit "$code"
