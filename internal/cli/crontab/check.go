package crontab

import (
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// Check returns the problems that prevent a crontab's jobs from running once across all hosts,
// together with the lint warnings that Wrap would report.
func Check(text string, o Options) []Finding {
	c := &converter{Options: o}
	_, jobs := c.parse(text)

	if len(jobs) > 0 && toUnixText(text) != text {
		c.report(Problem, 1, "cron cannot read carriage returns or a byte order mark; convert the file with lockrun crontab to remove them")
	}

	for _, j := range jobs {
		switch {
		case j.directive.skip:
		case j.shell.wrapped():
			c.checkWrapped(j)
		default:
			c.report(Problem, j.line, `the job has no lock; run lockrun crontab to add one, or write "# lockrun: skip" above the job`)
		}
	}

	plans := c.plan(jobs)
	for _, p := range plans {
		if p.locked == nil { // the line does not call lockrun, so lockrun cannot refuse it
			p.settingsErr = nil
		}
	}

	c.lint(plans)
	return c.sorted()
}

// checkWrapped checks a line that already calls lockrun.
func (c *converter) checkWrapped(j *job) {
	script := shellscript.Read(j.forShell(c.Host.Cron), j.vars.get)

	remedy := "pass the whole command line to lockrun with -c '...'"
	if hasTestBeforeLock(script) {
		remedy = `pass the work to lockrun with -c '...', but keep any test that picks the host in front of lockrun, and write "# lockrun: skip" above such a line`
	}
	if len(script.Pipes) > 0 {
		remedy += "; " + shellscript.PipelineCaution
	} else {
		remedy += `; the last command's exit code then counts, so for a line like "job || alert" or "job; cleanup", ` +
			`first read "hides the job's failure" in docs/crontab.md#warnings`
	}

	j.isRefused = j.shell.err != nil
	switch sh := j.shell; {
	case sh.err != nil && j.input != "" && !c.Host.Cron.literal():
		c.report(Problem, j.line, "%s; %s", j.shellError(), cutAtPercent)
	case sh.err != nil:
		c.report(Problem, j.line, "%s", j.shellError())
	case sh.acquires: // with lockrun acquire, the script decides what the lock covers
	case sh.outside != nil:
		c.report(Problem, j.line, "%s runs outside the lock; %s", ui.Quoted(sh.outside.firstWord), remedy)
	case sh.truncates != "":
		c.report(Problem, j.line, "the output redirection is outside the lock, so it truncates %s even when the job is skipped; %s", ui.Quoted(sh.truncates), remedy)
	}

	for _, call := range j.shell.calls {
		if len(call.Command) > 0 && needsShell(call.Command[0]) {
			c.report(Problem, j.line, "the command starts with a shell builtin or a variable assignment, but lockrun runs it without a shell; %s", remedy)
		}

		expr := j.scheduleText(call.Flags)
		if expr != "" && !strings.Contains(expr, shellscript.Unknown) {
			c.checkSchedule(j, expr, call.Flags["catch-up"] != nil || j.vars.get("LOCKRUN_CATCH_UP") != "")
		}
	}
}

func needsShell(word string) bool {
	return word == "cd" || word == "." || word == "source" || strings.Contains(word, "=")
}

// checkSchedule verifies that the --schedule value expr matches the line's time fields and time
// zone. With --catch-up, cron may start the line at any time, so the time fields may differ.
func (c *converter) checkSchedule(j *job, expr string, catchesUp bool) {
	s, err := c.ticksOf(j, expr)
	if err != nil {
		c.report(Problem, j.line, "%s", j.scheduleError(expr, err))
		j.isRefused = true
		return
	}

	zone, isKnown := c.startZone(j)
	right := c.zonedSchedule(j)

	switch variable := j.vars.get("CRON_TZ"); {
	case catchesUp && !schedule.Same(expr, j.times):
	case !schedule.Same(expr, j.times):
		if variable == "" { // the line's own zone is more reliable than the local zone
			right = "--schedule '" + j.times + "'"
			if schedule.HasZone(expr) {
				right = "--schedule 'CRON_TZ=" + s.Zone() + " " + j.times + "'"
			}
		}
		c.report(Problem, j.line, "--schedule %s differs from the line's time fields, so runs may be skipped; "+
			"if each start should run the job, even after an earlier start on any host has succeeded, write %s; "+
			"if you are moving a daily job, first read docs/cron.md#move-a-daily-job", ui.Quoted(expr), right)
	case schedule.SameZone(s.Zone(), zone):
	case isKnown:
		c.report(Problem, j.line, "--schedule uses the time zone %s, but cron uses %s; write %s", s.Zone(), zone, right)
	case variable != "" && schedule.SameZone(s.Zone(), variable): // checkIgnoredCronTZ warns
	default:
		source := "this machine's time zone"
		if c.Host.zoneFromTZ {
			source = "TZ in your environment"
		}
		c.report(Problem, j.line, "--schedule uses the time zone %s, but %s is %s; write %s", s.Zone(), source, zone, right)
	}
}

// startZone returns the time zone in which cron starts j. Unless cron obeys j's CRON_TZ, the result
// is only an assumption, because the check may run with another TZ or on another machine.
func (o *Options) startZone(j *job) (zone string, isKnown bool) {
	if zone := j.vars.get("CRON_TZ"); zone != "" && o.Host.Cron.supportsCronTZ() {
		return zone, true
	}
	return o.Zone, false
}

// zonedSchedule returns the --schedule option for j's time fields and startZone, as a remedy.
func (o *Options) zonedSchedule(j *job) string {
	zone, isKnown := o.startZone(j)

	option := "--schedule 'CRON_TZ=" + zone + " " + j.times + "'"
	if !isKnown {
		option += " (only if cron's time zone is " + zone + " on every host)"
	}
	return option
}
