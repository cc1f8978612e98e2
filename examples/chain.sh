#!/bin/sh
# Runs the programs extract, transform and load in order, each once for a given day. Start the script on several hosts: if a
# step fails or its host dies, another host continues from that step.
#
#     chain.sh [DAY]      runs: extract DAY, transform DAY, load DAY
#
# Each step must store its result where all hosts can read it, and must not exit 76, which is lockrun's code for "already
# done".
set -eu
day=${1:-$(date -u +%F)}
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod # without [backends.prod], fail instead of using a host-local lock
export LOCKRUN_BACKEND
already_done=76
trap 'exit 130' INT # otherwise bash would start the next step if the current step survives SIGINT

for step in extract transform load; do
	lockrun --key "warehouse/$step" --run-id "$day" --ttl 10m --wait 6h --attempts 3 -- "$step" "$day" || {
		code=$?
		[ "$code" -eq "$already_done" ] || exit "$code"
	}
done
