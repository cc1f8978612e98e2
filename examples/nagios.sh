#!/bin/sh
# A plugin for Nagios, Icinga and compatible monitors: critical if a job needs a look, or has not succeeded recently.
#
#     nagios.sh
#     nagios.sh order-reconcile --succeeded-within 26h
#
# Unknown means that the store did not answer, or that an option is wrong.
said=$(lockrun check "$@" 2>&1)
case $? in
0)
	case ${1-} in
	"" | -*) echo "OK: all jobs are fine" ;;
	*) echo "OK: $1 has succeeded" ;;
	esac
	;;
1) echo "CRITICAL: $said"; exit 2 ;;
*) echo "UNKNOWN: $said"; exit 3 ;;
esac
