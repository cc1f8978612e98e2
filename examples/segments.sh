#!/bin/sh
# Processes 16 segments once a day each, at most 10 at a time across any number of hosts. Start it on all hosts at about the
# same time; a late host or a rerun picks up the remaining segments.
#
#     segments.sh COMMAND [ARG...]      run as: COMMAND ARG... SEGMENT
#
# The run id combines day and segment. Finished segments are skipped, and failed ones are retried on the next start.
# Slots only limit concurrency; slot numbers are unrelated to segments. COMMAND itself must not exit 250.
# To repeat a finished day, start it on one host with DAY=2026-11-30 LOCKRUN_RERUN=true.
set -u
segments=${SEGMENTS:-16} slots=${SLOTS:-10} day=${DAY:-$(date -u +%F)}
[ $# -gt 0 ] || { echo "usage: segments.sh COMMAND [ARG...]" >&2; exit 64; }
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod # without [backends.prod], fail instead of using a host-local lock
export LOCKRUN_BACKEND
already_done=250 # not the default, 76, which COMMAND can return itself, for example from a nested lockrun

# Background runs ignore Ctrl-C and would outlive this script. SIGTERM makes each run stop its job or stop waiting.
cancel() {
	kill $(pgrep -P $$) 2>/dev/null
	wait
	exit "$1"
}
trap 'cancel 129' HUP
trap 'cancel 130' INT
trap 'cancel 141' PIPE
trap 'cancel 143' TERM

pids=
n=0
while [ "$n" -lt "$segments" ]; do
	# The run waits while all slots are busy, or while another host is processing this segment.
	lockrun --key import --slots "$slots" --run-id "$day/$n" --wait "${WAIT:-2h}" --ttl 10m --exit-code done=$already_done -- "$@" "$n" &
	pids="$pids $!"
	n=$((n + 1))
done
failed=0
for pid in $pids; do
	wait "$pid" || [ $? -eq "$already_done" ] || failed=$((failed + 1))
done
[ "$failed" -eq 0 ] || { echo "segments: $failed of $segments failed; start it again for these" >&2; exit 1; }
