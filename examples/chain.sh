#!/bin/sh
# Runs the programs extract, transform and load in this order, each once for a day. Start it on several hosts. If a step fails
# or its host dies, another host goes on from that step.
#
#     chain.sh [DAY]      runs: extract DAY, transform DAY, load DAY
#
# Each step has to leave its result where all hosts can read it, and must not itself exit 76.
set -eu
day=${1:-$(date -u +%F)}
export LOCKRUN_BACKEND="${LOCKRUN_BACKEND:-prod}" # a host without [backends.prod] fails, instead of locking only itself
already_done=76
trap 'exit 130' INT # or bash would go on to the next step, if the running one outlives the signal

for step in extract transform load; do
	lockrun --key "warehouse/$step" --run-id "$day" --ttl 10m --wait 6h --attempts 3 -- "$step" "$day" || {
		code=$?
		[ "$code" -eq "$already_done" ] || exit "$code"
	}
done
