# Sourced by the other hooks to parse the run record, one line of JSON on stdin. Strings stay JSON-escaped, so a key or reason
# cannot inject newlines, quotes or control characters.

record=$(cat)

# text NAME: prints a string field without its quotes, or nothing if it is null. Without the "^",
# BusyBox takes seconds to search a large record.
text() { printf '%s\n' "$record" | LC_ALL=C sed -nE 's/^.*[{,]"'"$1"'":"(([^"\\]|\\.)*)".*/\1/p'; }

# number NAME: prints a numeric field, or nothing if it is null.
number() { printf '%s\n' "$record" | LC_ALL=C sed -nE 's/^.*[{,]"'"$1"'":(-?[0-9.]+).*/\1/p'; }

event=${LOCKRUN_EVENT:-$(text outcome)}
[ "$event" != problem ] || event=$(text outcome) # the outcome is more specific: failed, timeout, crashed and so on
key=$(text key)
holder=$(text holder)
run_id=$(text run_id)
reason=$(text reason)
code=$(number exit_code)
signal=$(text signal) # set if lockrun received a signal and forwarded it to the job
case ${LOCKRUN_EVENT:-}:$reason in
problem:*'duplicate: another run started'*) event='had a duplicate' ;; # even if the outcome is "succeeded"
esac
terminated=
[ "$event" != failed ] || terminated=${signal:+was terminated by $signal}

# sentence: prints a one-line summary of the event.
sentence() {
	printf 'lockrun: %s %s on %s' "$key" "${terminated:-$event}" "${holder:-an unknown host}"
	[ -z "$run_id" ] || printf ', run %s' "$run_id"
	[ -z "$code" ] || printf ', exit code %s' "$code"
	[ -z "$reason" ] || printf ' (%s)' "$reason"
	[ -z "$terminated" ] || printf '; this is expected during a shutdown or handover, so see lockrun check for anything left to do'
	# The next tick's success fires "recovered" even if no host has completed the interrupted run.
	case ${run_id:+$event} in
	crashed | lost | timeout | stopped) printf '; its work may be incomplete even if a later run recovers, so see lockrun check or the web page' ;;
	recovered) printf '; this success does not resolve other runs that may have been interrupted, so see lockrun check or the web page' ;;
	esac
	printf '\n'
}

# unescape: prints a JSON string as text, without colour codes. Control characters other than tabs
# and line breaks stay escaped. Backslashes are decoded last, so that they cannot begin an escape.
unescape() {
	LC_ALL=C sed -E 's/\\\\/\\u005c/g; s/\\r\\n|\\[nr]/\
/g' | LC_ALL=C sed -E 's/\\u001b(\[[0-9:;?]*[A-Za-z]|\(B)//g; s/\\t/	/g; s/\\"/"/g; s/\\ufffd/�/g
		s/\\u003c/</g; s/\\u003e/>/g; s/\\u0026/\&/g; s/\\u005c/\\/g'
}

# unescape_line: like unescape, but turns line breaks into spaces, so that a key or reason cannot
# start another mail header or log message.
unescape_line() { LC_ALL=C sed -E 's/\\\\/\\u005c/g; s/\\r\\n|\\[nr]/ /g' | unescape; }

# post URL JSON [BUSY]: sends a POST request and prints the response body. A webhook URL is a
# secret, so it is piped to curl to keep it out of the process list.
#
# The request is repeated up to twice if the service is busy, which means HTTP 429, HTTP 503 or a
# body that matches the regular expression BUSY. After other errors, the message may have been
# posted. All tries share 8 seconds, to fit in the default --hook-timeout; curl's own --retry would
# restart --max-time for each try.
post() (
	left=8
	deadline=$(($(date +%s) + left))
	for try in 1 2 3; do
		result=0
		response=$({
			printf 'url = "%s"\n' "$1"
			printf 'data-binary = "%s"\n' "$(printf '%s' "$2" | LC_ALL=C sed 's/[\\"]/\\&/g')"
		} | curl --config - --silent --show-error --fail --dump-header - --max-time "$left" \
			--header 'Content-Type: application/json' 2>&1) || result=$?
		printf '%s\n' "$response" | grep -Eq "returned error: (429|503)${3:+|$3}" || break

		delay=$(printf '%s\n' "$response" | awk 'tolower($1) == "retry-after:" && $2 + 0 > 0 { printf "%d", $2; exit }')
		left=$((deadline - $(date +%s) - ${delay:=2}))
		[ "$try" -lt 3 ] && [ "$left" -gt 0 ] || break
		sleep "$delay"
	done

	# curl --fail accepts a redirect. Do not print its body, which can contain the URL.
	if printf '%s\n' "$response" | grep -Eq '^HTTP/[0-9.]+ 3[0-9][0-9]'; then
		echo "${0##*/}: the webhook returned a redirect, so the message may be lost; check the webhook's URL" >&2
		exit 1
	fi

	# Print the body or curl's error, without the headers.
	[ "$result" -eq 0 ] || exec >&2
	printf '%s\n' "$response" | tr -d '\r' | sed '/^HTTP\//,/^$/{/^curl: /!d;}'
	exit "$result"
)
