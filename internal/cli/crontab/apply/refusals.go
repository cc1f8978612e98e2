package apply

import (
	"fmt"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
)

// compare returns the changes from old to the new crontab, and what is wrong with them.
func (a *application) compare(old installed.Crontab) ([]crontab.Change, []crontab.Finding) {
	o := a.o
	o.HasOtherSettings = hasOtherSettings(a.inv, old, o)
	a.now = time.Now()

	return crontab.Compare(old.Text, a.next, o)
}

// check objects to the changes that would delete, repeat or fail to protect a job, or that are
// probably unintended.
func (a *application) check(old installed.Crontab, changes []crontab.Change, findings []crontab.Finding) {
	var faults, risks []objection
	for _, f := range findings {
		if f.Severity == crontab.Fault {
			faults = append(faults, objection{Finding: f, hidesWarning: true})
		} else {
			risks = append(risks, objection{Finding: f, remedy: "if the change is intended and you have read docs/crontab.md#if-a-key-changes"})
		}
	}

	a.gate.add(a.warnings...)
	a.warnings = nil
	a.gate.add(a.strays(old, changes)...)
	a.gate.add(faults...)
	a.gate.add(a.secondStarts(changes)...)
	a.gate.add(detachedWork(changes)...)
	a.gate.add(risks...)
	a.checkNewKeys(changes)
}

func fault(line int, text string) objection {
	return objection{Finding: crontab.Finding{Line: line, Text: text, Severity: crontab.Fault}}
}

// strays objects to deleting the jobs that only this host has.
func (a *application) strays(old installed.Crontab, changes []crontab.Change) (objections []objection) {
	if a.onlyPrints() { // old may not be the crontab that the result will replace
		return nil
	}

	for _, c := range changes {
		if c.Stray {
			o := fault(0, fmt.Sprintf("line %d of %s (%s) is missing from the new file, and would be deleted", c.Line, old.Name(), c.Name))
			o.remedy = "first take those lines out of " + old.Name() + "; " +
				"for a job that this host needs and the new file does not replace, see docs/cron.md#jobs-that-only-one-host-has"
			objections = append(objections, o)
		}
	}
	return objections
}

func detachedWork(changes []crontab.Change) (objections []objection) {
	for _, c := range changes {
		if c.Detaches {
			objections = append(objections, fault(c.Line, crontab.DetachedWork))
		}
	}
	return objections
}

// hasOtherSettings returns the function for [crontab.Options.HasOtherSettings].
func hasOtherSettings(inv *invocation.Invocation, old installed.Crontab, o crontab.Options) func(string) bool {
	cron := installed.CronOf(o.Host)

	// A file that this host's cron does not read may be meant for another host.
	if inv.Cfg.To != "" && !cron.File(old.Path, inv.Env).IsRead() {
		return func(string) bool { return true }
	}
	return cron.OtherSettings(old, inv.Env)
}
