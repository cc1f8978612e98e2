// Package crontab puts the jobs of a crontab under lockrun and takes them out again. It checks lines that were wrapped
// by hand, says where the lock may change what a job means, and compares two crontabs. Package installed does the I/O.
package crontab

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// The largest crontab. Debian's cron takes 10,000 lines, and cronie as many jobs of a user.
const (
	MaxJobs  = 10_000
	MaxLines = 100_000
	MaxBytes = 16 << 20
)

// few is how many others a line is compared with, so that a huge crontab takes no quadratic time.
const few = 50

// maxCommand is the longest command that Debian's cron takes. Other crons cut a longer one off.
const maxCommand = shellscript.MaxLine

// maxExpanded is the longest command with the values of its variables: twice what Linux takes in one argument.
const maxExpanded = 256 << 10

// Options says how a crontab is read and wrapped.
type Options struct {
	System      bool   // the lines have a user column
	SystemFile  bool   // the file lies where cron expects one
	Zone        string // cron's time zone
	Host        Host
	ForThisHost bool // the result will be installed here
	NeedsUsers  bool // at once, so the accounts of its user column have to exist

	Program  string          // the path of lockrun
	Commands config.Commands // its commands
	Jobs     config.Jobs     // the options for each job, without line breaks
	Prefix   string          // of each key

	CheckStores func([]config.Store) error // finds a misspelt URL; may be nil
}

// Finding is something that is wrong with a line, or may be.
type Finding struct {
	Line  int
	Text  string // what is wrong, and the remedy
	Fatal bool   // the crontab cannot be wrapped
	Doubt bool   // only its author can tell
	Risky bool   // the crontab is installed only by force
}

// filter is one pass over a crontab.
type filter struct {
	Options
	lenient  bool // mistakes count only in lines that have a lock
	findings []Finding
	said     map[string]bool // by doubtOnce
}

// Wrap returns the crontab with each job under a lock, or "" if a finding is fatal.
func Wrap(text string, o Options) (string, []Finding) {
	f := &filter{Options: o}
	lines, jobs := f.parse(text)
	plans := f.plan(jobs)

	for _, p := range plans {
		switch {
		case p.mark.skip:
		case p.locked != nil:
			f.checkWrapped(p.locked)
		default:
			lines[p.line-1] = f.wrap(p)
		}
	}

	f.raiseDoubts(plans)
	return f.result(lines)
}

func (f *filter) result(lines []string) (string, []Finding) {
	if slices.ContainsFunc(f.findings, func(k Finding) bool { return k.Fatal }) {
		return "", slices.DeleteFunc(f.sorted(), func(k Finding) bool { return !k.Fatal })
	}
	return strings.Join(append(lines, ""), "\n"), f.sorted()
}

// wrap returns the job's new line. It leaves out what lockrun adds of its own accord if cron has no room for that.
func (f *filter) wrap(p *plan) string {
	if _, err := schedule.Parse(p.flags.Last("schedule")); err != nil {
		f.fail(p.line, "%s %v", ui.Quoted(p.flags.Last("schedule")), err)
	}

	command := p.text(p.extras(), p.logRedirection())
	if len(command) > maxCommand {
		command = p.text(nil, "")
	}

	switch {
	case len(command) > maxCommand:
		f.fail(p.line, "the command would be too long for cron (%d bytes, at most %d); move it into a script",
			len(command), maxCommand)
	case path.Base(p.vars.get("SHELL")) == "fish" && strings.Contains(p.forShell(f.Host.Cron), `\`):
		f.fail(p.line, "the fish shell would change the backslashes in this command; move it into a script")
	case p.flags["backend"] == nil && p.vars.get("LOCKRUN_BACKEND") == "":
		f.doubtOnce(p.line, "the jobs specify no store, so a host without a config file would use its own local locks and duplicate the other hosts' runs; add -b NAME")
	}
	return p.head + command
}

func (f *filter) doubt(line int, text string) {
	f.findings = append(f.findings, Finding{Line: line, Text: text, Doubt: true})
}

func (f *filter) fail(line int, format string, a ...any) {
	finding := Finding{Line: line, Text: fmt.Sprintf(format, a...), Fatal: true}
	if n := len(f.findings); n == 0 || f.findings[n-1] != finding { // wrong defaults fail for each job below them
		f.findings = append(f.findings, finding)
	}
}

func (f *filter) risk(line int, format string, a ...any) {
	f.findings = append(f.findings, Finding{Line: line, Text: fmt.Sprintf(format, a...), Risky: true})
}

func (f *filter) note(line int, format string, a ...any) {
	f.findings = append(f.findings, Finding{Line: line, Text: fmt.Sprintf(format, a...)})
}

// doubtOnce is for what many lines have in common.
func (f *filter) doubtOnce(line int, text string) {
	if f.said == nil {
		f.said = map[string]bool{}
	}

	if !f.said[text] {
		f.doubt(line, text)
	}
	f.said[text] = true
}

func (f *filter) sorted() []Finding {
	slices.SortStableFunc(f.findings, func(a, b Finding) int { return a.Line - b.Line })
	return f.findings
}
