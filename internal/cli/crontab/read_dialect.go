package crontab

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/lockrun/lockrun/internal/ui"
)

// lockrun accepts more schedule syntax than cron does, such as Spring's extensions, so this file
// checks lines against the host's cron. Debian's cron ignores a whole file if it rejects one line,
// and nothing else validates a file in /etc/cron.d. The rules follow entry.c and env.c in Debian's
// cron and cronie, and crond.c in BusyBox.

// isDebian reports whether the host has Debian's cron. The related implementations in the BSDs
// accept more syntax.
func (h Host) isDebian() bool { return h.Cron == Vixie && runtime.GOOS == "linux" }

// reportRejected adds a Risk for syntax that the host's cron rejects.
func (c *converter) reportRejected(line int, format string, a ...any) {
	c.report(Risk, line, "%s does not accept %s", c.Host.Cron, fmt.Sprintf(format, a...))
}

// checkVariableLine reports a variable assignment that the host's cron would reject.
func (c *converter) checkVariableLine(line int, text string) {
	const empty = `an environment variable without a value; write an empty string, as in MAILTO=""`

	if c.lenient || !c.Host.isDebian() && c.Host.Cron != Cronie {
		return
	}

	value := assignment().FindStringSubmatch(text)[2]
	isQuoted := strings.IndexAny(value, `"'`) == 0

	switch {
	case isQuoted && (len(value) < 2 || strings.IndexByte(value[1:], value[0]) != len(value)-2):
		c.reportRejected(line, "a value with an unclosed quote or with text after the closing quote; enclose the whole value in one pair of quotes")
	case value != "", c.Host.Cron == Cronie:
	case c.System:
		c.reportRejected(line, empty)
	default: // only warn: later releases may accept it, and crontab(1) validates the file
		c.warn(line, "Debian 12's cron does not accept "+empty)
	}
}

const nicknames = "@reboot @yearly @annually @monthly @weekly @daily @midnight @hourly"

// checkJobLine reports a job line that the host's cron would reject or misread, unless the line
// already has an Error.
func (c *converter) checkJobLine(line int, text string) {
	const remedy = "write numbers, names like mon, ranges like 1-5, or steps like 5-59/10"

	h, last := c.Host, len(c.findings)-1
	hasFailed := last >= 0 && c.findings[last].isError() && c.findings[last].Line == line
	if c.lenient || hasFailed || !h.isDebian() && h.Cron != Cronie && h.Cron != BusyBox {
		return
	}

	if h.Cron == Cronie {
		text = strings.TrimPrefix(text, "-")
	}
	times, command := cutTimes(text)

	var user string
	if c.System {
		user, command = cutFields(command, 1)
	}

	days, forwards := backwardDays(times)

	switch wrong := h.Cron.refusedField(times); {
	case wrong != "" && times[0] == '@':
		c.reportRejected(line, "%s; write one of %s", ui.Quoted(wrong), nicknames)
	case wrong != "" && h.Cron == BusyBox && busyBoxStarts().MatchString(times):
		c.warn(line, fmt.Sprintf("%s misreads %s in the time fields; %s, and use 0 for Sunday", h.Cron, ui.Quoted(wrong), remedy))
	case describeUnusual(wrong) != "":
		c.reportRejected(line, "%s in the time fields; %s", describeUnusual(wrong), retypeTimes)
	case wrong != "":
		c.reportRejected(line, "%s in the time fields; %s", ui.Quoted(wrong), remedy)
	case days != "" && h.Cron == Vixie:
		c.report(Risk, line, "in %s, the weekday range %s matches no days because it runs backwards; write %s", h.Cron, ui.Quoted(days), forwards)
	case days != "" && h.Cron == Cronie:
		c.warn(line, fmt.Sprintf("some versions of cronie do not accept the weekday range %s; write %s", ui.Quoted(days), forwards))
	case h.Cron != Vixie:
	case len(command) > maxCommand:
		c.reportRejected(line, "a command of more than %d bytes; move it into a script", maxCommand)
	case c.NeedsUsers && !h.hasAccount(user):
		c.reportRejected(line, "a file with the unknown user %s; add that user first", ui.Quoted(user))
	}
}

const weekdays = "sun mon tue wed thu fri sat"

// backwardDays returns the first weekday range that has Sunday at the wrong end, such as mon-sun,
// and the equivalent ascending range.
func backwardDays(times string) (entry, forwards string) {
	fields := strings.Fields(times)
	if len(fields) != 5 {
		return "", ""
	}

	number := func(day string) int {
		if n, err := strconv.Atoi(day); err == nil {
			return n
		}
		return slices.Index(strings.Fields(weekdays), strings.ToLower(day))
	}

	for entry := range strings.SplitSeq(fields[4], ",") {
		days, _, _ := strings.Cut(entry, "/")
		first, last, _ := strings.Cut(days, "-")
		step := entry[len(days):]

		switch low, high := number(first), number(last); {
		case high < 0 || low <= high:
		case low == 7:
			return entry, fmt.Sprintf("0-%d%s", high, step)
		case high == 0:
			return entry, fmt.Sprintf("%d-7%s", low, step)
		}
	}
	return "", ""
}

// busyBoxStarts matches time fields that each begin with valid syntax. BusyBox keeps the part of a
// field that precedes a syntax error, and runs the job at those times.
var busyBoxStarts = pattern(`(?i)^(?:(?:[\d*]|[a-z]{3})\S*(?: |$)){5}$`)

// timeField describes the valid values of one of the five time fields.
type timeField struct {
	low, high int
	names     string
}

// refusedField returns the first field of times that c cannot parse, or "".
func (c Cron) refusedField(times string) string {
	if among(nicknames, times) {
		return ""
	}

	fields := []timeField{{high: 59}, {high: 23}, {low: 1, high: 31},
		{low: 1, high: 12, names: "jan feb mar apr may jun jul aug sep oct nov dec"}, {high: 7, names: weekdays}}
	if c == BusyBox { // given 7, BusyBox logs an error and runs the job every day
		fields[4].high = 6
	}

	words := strings.Split(times, " ")
	if len(words) != len(fields) {
		return times
	}

	for i, word := range words {
		// Debian's cron and BusyBox still run a job if a no-break space follows a valid field.
		if c != Cronie {
			word = cmp.Or(strings.TrimRightFunc(word, unicode.IsSpace), word)
		}

		// In cronie, ~ selects a random time. Debian's cron ignores the rest of a field after ~ or
		// #.
		isRandom := c == Cronie && strings.Contains(word, "~") && describeUnusual(word) == ""
		unread := isRandom || (c == Vixie && strings.IndexAny(word, "~#") > 0)
		if !unread && slices.ContainsFunc(strings.Split(word, ","), fields[i].refuses) {
			return word
		}
	}
	return ""
}

var timeEntry = pattern(`^(?:(\w+)|(?:\*|(\w+)-(\w+))(?:/0*[1-9]\d*)?)$`)

func (f timeField) refuses(entry string) bool {
	m := timeEntry().FindStringSubmatch(entry)

	return m == nil || slices.ContainsFunc(m[1:], func(value string) bool {
		n, err := strconv.Atoi(value)
		inRange := err == nil && n >= f.low && n <= f.high
		return value != "" && !inRange && !among(f.names, strings.ToLower(value))
	})
}
