package crontab

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/internal/ui"
)

// lockrun reads more than a cron does, like the times of Spring. After one line that it refuses, Debian's cron drops the
// whole file, and nothing else checks a file for /etc/cron.d. The rules here follow entry.c and env.c of that cron and of
// cronie, and crond.c of BusyBox.

// isDebian reports whether the host has Debian's cron. The BSDs have relatives of it, which take more.
func (h Host) isDebian() bool { return h.Cron == Vixie && runtime.GOOS == "linux" }

// checkDialect reports what the host's cron refuses in a line, unless that is "" or the line has failed already.
func (f *filter) checkDialect(line int, refused string) {
	last := len(f.findings) - 1
	hasFailed := last >= 0 && f.findings[last].Fatal && f.findings[last].Line == line

	if refused != "" && !hasFailed && !f.lenient {
		f.risk(line, "%s does not take %s", f.Host.Cron, refused)
	}
}

// refusesVariable returns what is wrong with the line of a variable, and the remedy, or "".
func (h Host) refusesVariable(line string) string {
	if !h.isDebian() && h.Cron != Cronie {
		return ""
	}

	value := assignment().FindStringSubmatch(line)[2]
	isQuoted := strings.IndexAny(value, `"'`) == 0

	switch {
	case isQuoted && (len(value) < 2 || strings.IndexByte(value[1:], value[0]) != len(value)-2):
		return "a value that starts with a quote and does not end with the next; put all of it in one pair of quotes"
	case value == "" && h.Cron != Cronie:
		return `a variable without a value; write two quotes, like MAILTO=""`
	}
	return ""
}

const nicknames = "@reboot @yearly @annually @monthly @weekly @daily @midnight @hourly"

// refusesJob returns what is wrong with the line of a job, and the remedy, or "".
func (o *Options) refusesJob(line string) string {
	h := o.Host
	if !h.isDebian() && h.Cron != Cronie && h.Cron != BusyBox {
		return ""
	}

	if h.Cron == Cronie {
		line = strings.TrimPrefix(line, "-")
	}
	times, command := cutTimes(line)

	var user string
	if o.System {
		user, command = cutFields(command, 1)
	}

	switch wrong := h.Cron.refusedField(times); {
	case wrong != "" && times[0] == '@':
		return fmt.Sprintf("%s; write one of %s", ui.Quoted(wrong), nicknames)
	case wrong != "":
		return fmt.Sprintf("%s among the times; write numbers, names like mon, ranges like 1-5, or steps like 5-59/10", ui.Quoted(wrong))
	case h.Cron != Vixie:
	case len(command) > maxCommand:
		return fmt.Sprintf("a command of more than %d bytes; move it into a script", maxCommand)
	case o.NeedsUsers && !h.hasAccount(user):
		return fmt.Sprintf("a file with the unknown user %s; add that user first", ui.Quoted(user))
	}
	return ""
}

// timeField is what one of the five fields may have.
type timeField struct {
	low, high int
	names     string
}

// refusedField returns the first field of the times that the cron cannot read, or "".
func (c Cron) refusedField(times string) string {
	if among(nicknames, times) {
		return ""
	}

	fields := []timeField{{high: 59}, {high: 23}, {low: 1, high: 31},
		{low: 1, high: 12, names: "jan feb mar apr may jun jul aug sep oct nov dec"}, {high: 7, names: "sun mon tue wed thu fri sat"}}
	if c == BusyBox { // for a 7 it logs an error, and starts the job each day
		fields[4].high = 6
	}

	words := strings.Fields(times)
	if len(words) != len(fields) {
		return times
	}

	for i, word := range words {
		// cronie picks a time for a ~. Debian's cron passes over what follows that, or a #.
		unread := c == Cronie && strings.Contains(word, "~") || c == Vixie && strings.IndexAny(word, "~#") > 0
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
