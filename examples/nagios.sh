#!/bin/sh
# A plugin for Nagios, Icinga and compatible monitors. It reports CRITICAL if a job is unhealthy or has not succeeded
# recently.
#
#     nagios.sh
#     nagios.sh order-reconcile --succeeded-within 26h
#
# WARNING means that an interrupted run has no attempts left and needs "lockrun retry" or "lockrun done".
# UNKNOWN means that the store is unreachable or contains no jobs, or that an option is invalid.
said=$(lockrun check "$@" 2>&1)
case $? in
0)
	case $said in
	*"nothing was checked"*) echo "UNKNOWN: $said"; exit 3 ;;
	*"has an unresolved run"*) printf 'WARNING: %s\n' "$said" | tr '|' '/'; exit 1 ;;
	esac
	case ${1-} in
	"" | -*) echo "OK: all jobs are fine" ;;
	*) echo "OK: $1 has succeeded" ;;
	esac
	;;
1) printf 'CRITICAL: %s\n' "$said" | tr '|' '/'; exit 2 ;; # Nagios treats text after "|" as performance data
*) echo "UNKNOWN: $said"; exit 3 ;;
esac
