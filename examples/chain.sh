#!/bin/sh
# Runs the programs extract, transform and load in order, each once for a given day. Start the script on several hosts: if a
# step fails or its host dies, another host continues from that step.
#
#     chain.sh [DAY]      runs: extract DAY, transform DAY, load DAY
#
# Each step must store its result where all hosts can read it, and must not exit 250, which this script uses for
# "already done".
set -eu
day=${1:-$(date -u +%F)}
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod # without [backends.prod], fail instead of using a host-local lock
export LOCKRUN_BACKEND
already_done=250 # not the default, 76, which a step can return itself, for example from a nested lockrun
trap 'exit 130' INT # otherwise bash would start the next step if the current step survives SIGINT

for step in extract transform load; do
	lockrun --key "warehouse/$step" --run-id "$day" --ttl 10m --wait 6h --attempts 3 --exit-code done=$already_done -- "$step" "$day" || {
		code=$?
		[ "$code" -eq "$already_done" ] || exit "$code"
	}
done
