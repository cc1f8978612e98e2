#!/bin/sh
# A multi-step deployment under one lease. Use this pattern if a script runs several commands, or must check between steps
# that it still holds the lease.
#
#     deploy.sh VERSION      with the steps as programs: $STEPS/fetch, $STEPS/migrate, $STEPS/switch
#
# The script uses no run id, so you can redeploy a version or roll back to an older one.
set -eu
version=${1:?usage: deploy.sh VERSION}
steps=${STEPS:-/etc/deploy.d}
key=deploy-production
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod # without [backends.prod], fail instead of using a host-local lock
export LOCKRUN_BACKEND

# --while-pid: a background process renews the lease until this script exits, for any reason.
token=$(lockrun acquire --key "$key" --ttl 10m --wait 20m --while-pid $$)

# These traps defer a signal until the current step has finished. Without them, bash would release the lease immediately and
# record exit code 0.
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 141' PIPE
trap 'exit 143' TERM

# --status records the script's exit code. Without it, a failed deployment would count as a success.
trap 'lockrun release --key "$key" --token "$token" --status $? || exit $?' EXIT

# mine STEP: exits unless this script still holds the lease. lockrun does not stop a script that loses its lease to an unlock
# or a long store outage, so call mine before each step that must not run twice. Exit code 79 means that another deployment
# may be running.
mine() {
	lockrun renew --key "$key" --token "$token" || {
		code=$?
		echo "deploy: stopping before $1, the lease is not ours for certain ($code)" >&2
		exit "$code"
	}
}

"$steps/fetch" "$version"
mine migrate
"$steps/migrate" "$version" "$token" # fencing token: lets the receiver reject a stale deployment
mine switch
"$steps/switch" "$version" "$token"
echo "deployed $version under token $token"
