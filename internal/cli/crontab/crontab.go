// Package crontab wraps the jobs of a crontab in lockrun calls and unwraps them again. It also
// checks hand-written lockrun lines, warns where a lock may change a job's behaviour, and compares
// two crontabs. Package installed reads and writes the crontab files.
//
// A converted line has the form that [Wrap] generates, and a plain line does not call lockrun. A
// directive is a "# lockrun:" comment, which sets options for the next job or, with "defaults", for
// all following jobs. A source file contains plain lines and directives.
package crontab

import (
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Limits on the size of a crontab. Debian's cron accepts 10,000 lines, and cronie accepts 10,000
// jobs per user.
const (
	MaxJobs  = 10_000
	MaxLines = 100_000
	MaxBytes = 16 << 20
)

// maxCandidates limits the number of jobs or variables that a line is compared with, so that a huge
// crontab does not take quadratic time.
const maxCandidates = 50

// maxCommand is the length of the longest command that Debian's cron accepts. Other cron
// implementations truncate longer commands.
const maxCommand = shellscript.MaxLine

// maxExpanded limits the length of a command after variable expansion. It is twice Linux's limit
// for a single argument.
const maxExpanded = 256 << 10

// Options controls how a crontab is parsed and converted.
type Options struct {
	System      bool   // the lines have a user column
	SystemFile  bool   // the file is at the path of a system crontab
	Zone        string // cron's time zone
	Host        Host
	ForThisHost bool // the result will be installed on this host
	NeedsUsers  bool // lockrun installs the result, so its users must exist

	Program  string          // the path of lockrun
	Commands config.Commands // lockrun's subcommands
	Jobs     config.Jobs     // options for every job; no line breaks
	Prefix   string          // prepended to every key

	// Source is the file that was converted, if the new crontab of [Compare] came from one.
	Source string
	// HasOtherSettings reports whether the user's jobs may get settings from neither the crontab nor
	// the config files in Jobs. It may be nil.
	HasOtherSettings func(user string) bool

	CheckStores func([]config.Store) error // validates store URLs; may be nil
	CheckURL    func(config.Store) error   // like CheckStores, but opens nothing; may be nil
	adopting    bool                       // also warn about programs that follow a wrapper's option values
	grouping    bool                       // report each lint warning once, as if its rule were shared
}

// converter makes one pass over a crontab, to convert or inspect it, and collects the findings.
type converter struct {
	Options
	lenient  bool // report errors only in lines that call lockrun
	findings []Finding
	warned   map[string]bool // texts that warnOnce has reported
	atReboot []*plan         // the @reboot lines, which are only validated
}

// Wrap returns the crontab with each job wrapped in a lockrun call, or "" if a finding is an [Error].
func Wrap(text string, o Options) (string, []Finding) {
	c := &converter{Options: o}
	lines, jobs := c.parse(text)
	plans := c.plan(jobs)

	for _, p := range plans {
		switch {
		case p.directive.skip:
		case p.locked != nil:
			c.checkWrapped(p.locked)
		default:
			lines[p.line-1] = c.wrap(p)
		}
	}

	c.lint(plans)
	return c.result(lines)
}

func (c *converter) result(lines []string) (string, []Finding) {
	if slices.ContainsFunc(c.findings, Finding.isError) {
		return "", slices.DeleteFunc(c.sorted(), func(k Finding) bool { return !k.isError() })
	}
	return strings.Join(append(lines, ""), "\n"), c.sorted()
}

// wrap returns the job's converted line.
func (c *converter) wrap(p *plan) string {
	if _, err := schedule.Parse(p.flags.Last("schedule")); err != nil {
		c.fail(p.line, "%s", p.timesError(p.flags.Last("schedule"), err))
	}

	command := p.text(slices.Concat(p.aboutFlag(), p.extras()), p.logRedirection())
	if len(command) > maxCommand {
		command, _ = p.shortened()
	}

	switch {
	case p.locked == nil && strings.HasPrefix(p.command, "@AppleNotOnBattery"):
		c.fail(p.line, "only macOS's cron understands @AppleNotOnBattery, so the converted job would exit 127; %s", markSkip)
	case len(command) > maxCommand:
		c.fail(p.line, "the command would be too long for cron (%d bytes, at most %d); move it into a script, and keep its key and redirections in the crontab",
			len(command), maxCommand)
	case path.Base(p.vars.get("SHELL")) == "fish" && strings.Contains(p.forShell(c.Host.Cron), `\`):
		c.fail(p.line, "the fish shell would change the backslashes in this command; move it into a script")
	case p.flags["backend"] == nil && p.vars.get("LOCKRUN_BACKEND") == "":
		c.warnOnce(p.line, "the jobs specify no store, so a host without a config file would use its own local locks and duplicate the other hosts' runs; add -b NAME")
	}
	return p.head + command
}
