#!/bin/sh
# A readers-writer lock across all hosts: up to 16 concurrent readers, or a single writer.
#
#     readers-writer.sh read COMMAND [ARG...]
#     readers-writer.sh write COMMAND [ARG...]
#
# If runs of one key specify different --slots, the smallest value applies. Waiting runs start in FIFO order, so new readers
# queue behind a waiting writer.
set -eu
[ "${LOCKRUN_BACKEND:+set}" ] || LOCKRUN_BACKEND=prod # without [backends.prod], fail instead of using a host-local lock
export LOCKRUN_BACKEND

case ${1:-} in
read) slots=16 ;;
write) slots=1 ;;
*) echo "usage: readers-writer.sh read|write COMMAND [ARG...]" >&2; exit 64 ;;
esac
shift

exec lockrun --key catalog --slots "$slots" --wait 1h -- "$@"
