#!/bin/sh
# Runs a command with one of three test environments to itself, and waits if all are in use. $ENVIRONMENT has the name.
#
#     pool.sh COMMAND [ARG...]
#
# A slot stands for the name at its position, so keep the list the same on all hosts. Add and remove names only at its end.
set -eu
[ $# -gt 0 ] || { echo "usage: pool.sh COMMAND [ARG...]" >&2; exit 64; }
export LOCKRUN_BACKEND="${LOCKRUN_BACKEND:-prod}" # a host without [backends.prod] fails, instead of locking only itself
export POOL="amber birch cedar"

exec lockrun --key test-environments --slots $(($(echo "$POOL" | wc -w))) --ttl 10m --wait 1h -- sh -c '
	export ENVIRONMENT="$(echo "$POOL" | cut -d " " -f $((LOCKRUN_SLOT + 1)))"
	exec "$@"' pool.sh "$@"
