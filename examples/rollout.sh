#!/bin/sh
# A rolling upgrade: upgrades one host at a time, and halts at the first failure. Start the script on all hosts concurrently.
#
#     rollout.sh VERSION COMMAND [ARG...]
#
# If the command fails or its host dies, the rollout is paused. The other hosts wait for up to an hour, and continue after
# `lockrun resume rollout`. Then rerun the script on the host that failed. On a host that is already upgraded, it exits 76.
#
# The next host starts as soon as COMMAND exits, so a COMMAND that ends with `reboot` would take all hosts down together. In that
# case, keep the lock for longer than the upgrade and the boot together, and raise --wait below to cover that time for every host:
#
#     LOCKRUN_HOLD_AT_LEAST=15m rollout.sh VERSION sh -c 'upgrade && reboot'
#
# The rollout then continues even if a host fails to boot.
set -eu
[ $# -gt 1 ] || { echo "usage: rollout.sh VERSION COMMAND [ARG...]" >&2; exit 64; }
version=$1
shift
export LOCKRUN_BACKEND="${LOCKRUN_BACKEND:-prod}" # without [backends.prod], fail instead of using a host-local lock

exec lockrun --key rollout --run-id "$version/${LOCKRUN_HOLDER:-$(uname -n)}" --ttl 10m --wait 1h --pause-after 1 -- "$@"
