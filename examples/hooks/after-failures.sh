#!/bin/sh
# Runs another hook, but suppresses a job's failures until N consecutive runs have been unsuccessful:
#
#     lockrun --key sync --hook 'problem=/etc/lockrun/hooks/after-failures.sh 3 /etc/lockrun/hooks/mail.sh ops@example.com' -- ...
#
# Only the outcome "failed" is suppressed. Timeouts, crashes and all other events are passed on
# immediately, and so is a failure that pauses the job through --pause-after.
set -eu
usage='usage: after-failures.sh N COMMAND [ARG...], with the run record on stdin'
case ${2:+$1} in
'' | *[!0-9]*) echo "$usage" >&2; exit 64 ;;
esac
threshold=$1
shift
. "$(dirname "$0")/record.sh"

# A paused job will not fail again, so this is the last chance to alert.
case $reason in *'paused by --pause-after'*) threshold=0 ;; esac

# The count is null if the store was unavailable. An unknown count must not suppress the alert.
failures=$(number failures)
if [ "$event" = failed ] && [ "${failures:-$threshold}" -lt "$threshold" ]; then
	exit 0
fi
printf '%s\n' "$record" | "$@"
