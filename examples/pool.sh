#!/bin/sh
# Runs a command with exclusive use of one of three test environments, and waits if all three are in use. The command finds
# the name of its environment in $ENVIRONMENT.
#
#     pool.sh COMMAND [ARG...]
#
# The slot number is an index into POOL, so keep that list identical on all hosts, and add or remove names only at its end.
set -eu
[ $# -gt 0 ] || { echo "usage: pool.sh COMMAND [ARG...]" >&2; exit 64; }
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod # without [backends.prod], fail instead of using a host-local lock
export LOCKRUN_BACKEND
export POOL="amber birch cedar"

exec lockrun --key test-environments --slots $(($(echo "$POOL" | wc -w))) --ttl 10m --wait 1h -- sh -c '
	export ENVIRONMENT="$(echo "$POOL" | cut -d " " -f $((LOCKRUN_SLOT + 1)))"
	exec "$@"' pool.sh "$@"
