package crontab

import (
	"fmt"
	"slices"
)

// The advice in this file is given once, by --adopt, and is not repeated by each --apply.

// numberedKeys suggests better keys while they are still easy to change.
func (a *adoption) numberedKeys(plans []*plan) []Finding {
	numbered := slices.DeleteFunc(slices.Clone(plans), func(p *plan) bool { return !a.numbered[p.key()] })
	if len(numbered) == 0 {
		return nil
	}

	return adviseOnce(numbered, fmt.Sprintf("the generated key %q differs from another job's key only by a number; "+
		"choose descriptive keys before --apply, because changing a key later needs --force", numbered[0].key()))
}

// uncapturedLogs finds jobs whose errors --keep-output cannot see, because the line redirects them to a file.
func uncapturedLogs(plans []*plan) []Finding {
	logging := slices.DeleteFunc(slices.Clone(plans), func(p *plan) bool {
		if p.mark.ok || p.settings == nil || p.settings.KeepOutput == 0 || (p.settings.LiveOutput && p.script.appendsBoth) {
			return true
		}
		return !p.script.redirectsErrors || OutputFile(p.forShell(p.Host.Cron)) == ""
	})
	if len(logging) == 0 {
		return nil
	}

	remedy := "use --live-output, which also stores the output of successful runs"
	if slices.ContainsFunc(logging, func(p *plan) bool { return !p.script.appendsBoth }) {
		remedy += ", and write the job as a single command that ends in >>/PATH/NAME.log 2>&1"
	}
	return adviseOnce(logging, "--keep-output does not store output that the job redirects to a file; to see that output in lockrun logs, "+remedy)
}

// adviseOnce returns one finding for the first job, which lists the lines of the others.
func adviseOnce(plans []*plan, text string) []Finding {
	var lines []int
	for _, p := range plans[1:] {
		lines = append(lines, p.line)
	}

	if len(lines) > 0 {
		text += " (also " + lineNumbers(lines) + ")"
	}
	return []Finding{{Line: plans[0].line, Text: text, Doubt: true}}
}
