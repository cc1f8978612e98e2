#!/bin/sh
# A plugin for Nagios, Icinga and compatible monitors. It reports CRITICAL if a job is unhealthy or has not succeeded
# recently.
#
#     nagios.sh
#     nagios.sh order-reconcile --succeeded-within 26h
#
# WARNING means that an interrupted run has no attempts left and needs "lockrun retry" or "lockrun done", or that a
# host has gone silent or still has a job's old schedule.
# UNKNOWN means that the store is unreachable or contains no jobs, or that an option is invalid.

# report STATE: prints the output of lockrun check. Notifications usually show only the first line,
# so that line also names the other jobs. Nagios would treat text after "|" as performance data.
report() {
	printf '%s\n' "$said" | awk -v state="$1" '
		NR == 1 { first = $0 }
		NR > 1 { details = details "\n" $0 }
		/^[^ ]/ && sub(/ ((has failed|had a duplicate|is late|is slow|may be dead|has an unresolved run):|has not succeeded within) .*/, "") {
			if (!seen[$0]++ && NR > 1 && ++others <= 10) first = first (others == 1 ? "; see also " : ", ") $0
		}
		END { print state ": " first (others > 10 ? " and " (others - 10) " more" : "") details }' | tr '|' '/'
}

said=$(lockrun check "$@" 2>&1)
status=$?

# check also exits 1 if it finds no job. A job's own output is indented, so it cannot match.
if printf '%s\n' "$said" | grep -q '^lockrun: warning: nothing was checked'; then
	status=unknown
fi

case $status in
0)
	case $said in
	*"has an unresolved run"* | *"these hosts have gone silent"* | *"left behind by a move"*) report WARNING; exit 1 ;;
	esac
	case ${1-} in
	"" | -*) echo "OK: all jobs are fine" ;;
	*) echo "OK: $1 has succeeded" ;;
	esac
	;;
1) report CRITICAL; exit 2 ;;
*) echo "UNKNOWN: $said"; exit 3 ;;
esac
