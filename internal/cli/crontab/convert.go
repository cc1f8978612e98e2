package crontab

import (
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/schedule"
)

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
	case p.nameStandIn != "" && p.directive.flags["key"] == nil && !c.addsKeys:
		c.fail(p.line, "%s", secretKeyError)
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
