#!/bin/sh
# Writes a run's outcome to syslog:
#
#     lockrun --key order-reconcile --hook 'problem=/etc/lockrun/hooks/syslog.sh' --hook 'slow=/etc/lockrun/hooks/syslog.sh' -- ...
#
# Arguments are passed to logger: syslog.sh -n loghost -P 514 -d
set -eu
. "$(dirname "$0")/record.sh"
case $event in
started | succeeded | recovered | done) level=info ;;
skipped) level=notice ;;
fallback | slow) level=warning ;;
*) level=err ;;
esac
[ "${LOCKRUN_EVENT:-}" != problem ] || level=err # includes a skipped run that paused its job
sentence | unescape_line | logger -t lockrun -p "cron.$level" "$@"
