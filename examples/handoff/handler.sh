#!/bin/sh
# A request handler that responds immediately and hands the work, with its lease, to a background worker. The handler acquires
# the lease, so a second request for the same order is refused meanwhile. The worker renews and releases it.
#
#     handler.sh ORDER        prints the response; the worker is started by $SUBMIT TOKEN ORDER (a queue, systemd-run, at)
#
# Each order leaves a key in the store. Remove old ones daily with "lockrun prune -b prod --prefix order- --idle 30d", and
# show them as one job with "lockrun serve -b prod --group order-".
set -eu
order=${1:?usage: handler.sh ORDER}
submit=${SUBMIT:-"systemd-run --user $(dirname "$0")/worker.sh"}
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod # without [backends.prod], fail instead of using a host-local lock
export LOCKRUN_BACKEND
trap 'exit 130' INT # otherwise bash would treat an interrupted $submit as failed, and release a lease that a worker is using

# No --while-pid, because this process exits before the work is done. The TTL must last until the worker's first renewal.
token=$(lockrun acquire --key "order-$order" --ttl "${TTL:-10m}") || {
	[ $? -eq 75 ] && echo "409 order $order is being worked on" && exit 0
	echo "503 try again later"
	exit 0
}
if $submit "$token" "$order"; then
	echo "202 order $order is accepted"
else
	lockrun release --key "order-$order" --token "$token" --status $? || true
	echo "503 try again later"
fi
