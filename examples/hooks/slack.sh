#!/bin/sh
# Posts a run's outcome to a webhook that accepts {"text": "..."}, such as Slack, Mattermost or Rocket.Chat:
#
#     lockrun --key order-reconcile --hook 'problem=/etc/lockrun/hooks/slack.sh /etc/lockrun/slack.url' -- ...
#
# Use the same command for the events "slow" and "recovered". The file contains the webhook URL.
set -eu
file=${1:?usage: slack.sh FILE-WITH-THE-URL, with the run record on stdin}
url=$(head -n 1 "$file")
. "$(dirname "$0")/record.sh"
# The record's strings are already JSON-escaped. Slack uses <, > and & for links and mentions; lockrun writes them as
# \u003c, \u003e and \u0026. Rewrite escaped backslashes first, so that they cannot begin a match.
message=$(sentence | LC_ALL=C sed 's/\\\\/\\u005c/g; s/\\u003c/\&lt;/g; s/\\u003e/\&gt;/g; s/\\u0026/\&amp;/g')
post "$url" "$(printf '{"text":"%s"}' "$message")" >/dev/null
