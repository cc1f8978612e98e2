// Package crontab puts the jobs of a crontab under lockrun, and checks lines that were wrapped by hand.
package crontab

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// maxCommand is the longest command that Debian's cron takes. Other crons cut a longer one off.
const maxCommand = 998

// maxExpanded is the longest command with the values of its variables: twice what Linux takes in one argument.
const maxExpanded = 256 << 10

// Options says how a crontab is read and wrapped.
type Options struct {
	System  bool         // the lines have a user column
	Zone    string       // cron's time zone
	Program string       // the path of lockrun
	Verbs   config.Verbs // its commands
	Flags   []string     // for each job, without line breaks
	Prefix  string       // of each key
}

// Finding is something that is wrong with a line.
type Finding struct {
	Line  int
	Text  string // what is wrong, and the remedy
	Fatal bool   // the crontab cannot be wrapped
}

// filter is one pass over a crontab.
type filter struct {
	Options
	findings []Finding
}

// Wrap returns the crontab with each job under a lock, or "" if a finding is fatal.
func Wrap(text string, o Options) (string, []Finding) {
	f := &filter{Options: o}
	lines, jobs := f.parse(text)
	keys := keysOf(jobs, o.Prefix)

	for _, j := range jobs {
		if j.shell.wrapped() {
			f.checkWrapped(j)
		} else {
			lines[j.line-1] = f.wrap(j, keys[j])
		}
	}

	if slices.ContainsFunc(f.findings, func(k Finding) bool { return k.Fatal }) {
		return "", f.sorted()
	}
	return strings.Join(append(lines, ""), "\n"), f.sorted()
}

// wrap returns the job's new line. The command keeps its escapes and the input its place, so that cron treats both as
// before. The quotes never put a backslash in front of a % or of another backslash.
func (f *filter) wrap(j *job, key string) string {
	own := []string{"--key", key, "--schedule", f.scheduleOf(j), "-c"}

	var command string
	for _, word := range slices.Concat([]string{f.Program}, f.Flags, own) {
		command += escape(word) + " "
	}
	command += ui.ShellWord(j.command) + j.input

	switch {
	case len(command) > maxCommand:
		f.fail(j.line, "the command would be too long for cron (%d bytes, at most %d); move it into a script",
			len(command), maxCommand)
	case path.Base(j.vars["SHELL"]) == "fish" && strings.Contains(unescape(j.command), `\`):
		f.fail(j.line, "fish would change the backslashes in this command; move it into a script")
	case !slices.Contains(f.Flags, "-b") && j.vars["LOCKRUN_BACKEND"] == "":
		f.noteOnce(j.line, "the jobs name no store, so a host without a config file would run them too; add -b NAME")
	}
	return j.head + command
}

// scheduleOf always names the zone. Otherwise a TZ in the crontab would count for lockrun, although cron ignores it.
func (f *filter) scheduleOf(j *job) string {
	zone := cmp.Or(j.vars["CRON_TZ"], f.Zone)
	expr := "CRON_TZ=" + zone + " " + j.times

	if _, err := schedule.Parse(expr); err != nil {
		f.fail(j.line, "%s %v", ui.Quoted(expr), err)
	} else if !schedule.SameZone(zone, f.Zone) {
		f.noteOnce(j.line, fmt.Sprintf("the schedule follows CRON_TZ=%s, but the cron of Debian and Ubuntu ignores that "+
			"variable and uses %s; for that cron, remove the variable and convert again", zone, f.Zone))
	}
	return expr
}

func (f *filter) fail(line int, format string, a ...any) {
	f.findings = append(f.findings, Finding{Line: line, Text: fmt.Sprintf(format, a...), Fatal: true})
}

func (f *filter) note(line int, format string, a ...any) {
	f.findings = append(f.findings, Finding{Line: line, Text: fmt.Sprintf(format, a...)})
}

// noteOnce is for what many lines have in common.
func (f *filter) noteOnce(line int, text string) {
	if !slices.ContainsFunc(f.findings, func(k Finding) bool { return k.Text == text }) {
		f.note(line, "%s", text)
	}
}

func (f *filter) sorted() []Finding {
	slices.SortStableFunc(f.findings, func(a, b Finding) int { return a.Line - b.Line })
	return f.findings
}
