package crontab

import (
	"fmt"
	"slices"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// The advice in this file is given once, by --adopt, and is not repeated by each --apply.

// warnNumberedKeys suggests replacing numbered keys while they are still easy to change.
func (a *adoption) warnNumberedKeys(plans []*plan) []Finding {
	numbered := slices.DeleteFunc(slices.Clone(plans), func(p *plan) bool { return !a.numbered[p.key()] })
	if len(numbered) == 0 {
		return nil
	}

	return adviseOnce(numbered, fmt.Sprintf("the generated key %q differs from another job's key only by a number; "+
		"choose descriptive keys before --apply, because changing a key later needs --force", numbered[0].key()))
}

// warnUncapturedLogs warns about jobs whose output lockrun cannot store, because the line redirects
// it to a file.
func warnUncapturedLogs(plans []*plan) (findings []Finding) {
	const (
		notKept = "--keep-output does not store output that the job redirects to a file"
		addLive = "use --live-output, which also stores the output of successful runs"
		rewrite = "write the job as a single command that ends in >>/PATH/NAME.log 2>&1"
	)

	var withoutLive, withLive []*plan
	for _, p := range plans {
		switch {
		case p.directive.ok, p.settings == nil, p.settings.KeepOutput == 0, !p.writesLog():
		case !p.settings.LiveOutput:
			withoutLive = append(withoutLive, p)
		case !p.script.AppendsBoth:
			withLive = append(withLive, p)
		}
	}

	advise := func(plans []*plan, problem, remedy string) {
		if len(plans) > 0 {
			findings = append(findings, adviseOnce(plans, problem+"; to see that output in lockrun logs, "+remedy)...)
		}
	}

	if slices.ContainsFunc(withoutLive, func(p *plan) bool { return !p.script.AppendsBoth }) {
		advise(withoutLive, notKept, addLive+", and "+rewrite)
	} else {
		advise(withoutLive, notKept, addLive)
	}
	advise(withLive, "--live-output cannot reliably capture output that the job redirects in this way", rewrite)

	return findings
}

// writesLog reports whether the job redirects its messages to a file. A file that receives only
// stdout may be the job's result instead, so it must be named like a log.
func (p *plan) writesLog() bool {
	s := &p.script
	isLog := s.RedirectsErrors || shellscript.IsLogName(s.Output)
	_, redirected := shellscript.OutputFile(p.forShell(p.Host.Cron))
	return isLog && redirected
}

// adviseOnce returns a single warning at the first job's line, which lists the other jobs' lines.
func adviseOnce(plans []*plan, text string) []Finding {
	var lines []int
	for _, p := range plans[1:] {
		lines = append(lines, p.line)
	}

	if len(lines) > 0 {
		text += " (also " + lineNumbers(lines) + ")"
	}
	return []Finding{{Line: plans[0].line, Text: text, Warning: true}}
}
