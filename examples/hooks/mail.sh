#!/bin/sh
# Mails a run's outcome:
#
#     lockrun --key order-reconcile --hook 'problem=/etc/lockrun/hooks/mail.sh ops@example.com' \
#         --hook 'slow=/etc/lockrun/hooks/mail.sh ops@example.com' \
#         --hook 'recovered=/etc/lockrun/hooks/mail.sh ops@example.com' -- /usr/local/bin/order-reconcile
#
# Cron already mails a job's output, but this also works from a systemd timer or a container. Set SENDMAIL to use another
# program that reads a message with headers on stdin.
set -eu
to=${1:?usage: mail.sh ADDRESS, with the run record on stdin}
. "$(dirname "$0")/record.sh"
subject=$(sentence | LC_ALL=C tr -c '\40-\176\n' '?' | cut -c 1-200)
{
	printf 'To: %s\nSubject: %s\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n' "$to" "$subject"
	printf 'Content-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n'
	sentence
	printf '\n%s\n' "$record"
} | ${SENDMAIL:-/usr/sbin/sendmail} -t -oi
