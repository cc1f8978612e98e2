#!/bin/sh
# Upgrades a fleet one host at a time, and halts at the first failure. Start it on all hosts at once.
#
#     rollout.sh VERSION COMMAND [ARG...]
#
# A host whose command fails, or that dies in it, pauses the rollout. The other hosts keep waiting for up to an hour.
# After `lockrun resume rollout` they go on. Start the script again on the host that failed; those that are done exit 76.
set -eu
[ $# -gt 1 ] || { echo "usage: rollout.sh VERSION COMMAND [ARG...]" >&2; exit 64; }
version=$1
shift
export LOCKRUN_BACKEND="${LOCKRUN_BACKEND:-prod}" # a host without [backends.prod] fails, instead of locking only itself

exec lockrun --key rollout --run-id "$version/${LOCKRUN_HOLDER:-$(uname -n)}" --ttl 10m --wait 1h --pause-after 1 -- "$@"
