#!/bin/sh
# Posts a run's outcome to a DingTalk, WeCom or Feishu (Lark) group bot:
#
#     lockrun --key order-reconcile --hook 'problem=/etc/lockrun/hooks/group-bot.sh dingtalk /etc/lockrun/bot.url' -- ...
#
# Use the same command for the events "slow" and "recovered". The file contains the webhook URL. Requests are not signed, so
# secure the bot with an IP allowlist or with the keyword "lockrun", which every message contains.
set -eu
usage='usage: group-bot.sh dingtalk|wecom|feishu FILE-WITH-THE-URL, with the run record on stdin'
case ${1:-} in
dingtalk | wecom) template='{"msgtype":"text","text":{"content":"%s"}}' status=errcode ;;
feishu) template='{"msg_type":"text","content":{"text":"%s"}}' status=code ;;
*) echo "$usage" >&2; exit 64 ;;
esac
url=$(head -n 1 "${2:?$usage}")
. "$(dirname "$0")/record.sh"

# Replace angle brackets, which lockrun writes as \u003c and \u003e, so that a key or reason cannot form a mention.
# Rewrite escaped backslashes first, so that they cannot begin a match.
message=$(sentence | LC_ALL=C sed 's/\\\\/\\u005c/g; s/\\u003c/\\u2039/g; s/\\u003e/\\u203a/g')

# WeCom accepts 2,048 bytes, and a reason can quote a proxy's whole error page. Cut between
# characters: a \u escape stands for up to 3 bytes, and bytes \200 to \277 continue a character.
if [ "$1" = wecom ]; then
	message=$(printf '%s\n' "$message" | LC_ALL=C awk '{
		for (i = 1; i <= length($0); i++) {
			c = substr($0, i, 1)
			if (++bytes > 2040 && (c < "\200" || c >= "\300")) { $0 = substr($0, 1, i - 1) "..."; break }
			if (c == "\\" && substr($0, ++i, 1) == "u") { i += 4; bytes += 2 }
		}
		print
	}')
fi

# Feishu returns error 11232 if it is busy, typically on the hour and half hour, when most jobs run.
response=$(post "$url" "$(printf "$template" "$message")" '"code" *: *11232[^0-9]')

# These services return HTTP 200 even when they reject a message, so check the status in the response body.
if ! printf '%s\n' "$response" | grep -Eq "\"$status\" *: *0 *([,}]|\$)"; then
	printf 'group-bot.sh: %s rejected the message: %s\n' "$1" "$response" >&2
	exit 1
fi
