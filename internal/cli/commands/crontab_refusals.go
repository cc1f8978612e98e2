package commands

import (
	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
)

// refuseHarm rejects changes that would delete, repeat or fail to protect a job. With --force it
// only warns. No message advises --force, because that would also override all other checks.
func refuseHarm(inv *invocation.Invocation, old installed.Crontab, changes []crontab.Change) error {
	report := inv.UI.Err
	if inv.Cfg.Force {
		report = inv.UI.Warn
	}

	// A system crontab that is only compared may not be the one that the result will replace.
	replacesOld := !inv.Cfg.System || inv.Cfg.To != ""

	var strayRemedy string
	findings := secondStarts(inv, changes)
	for _, c := range changes {
		switch {
		case c.Detaches:
			findings = append(findings, crontab.Finding{Line: c.Line, Text: crontab.DetachedWork})
		case c.Stray && replacesOld:
			report("line %d of %s (%s) is missing from the new file, and would be deleted", c.Line, old.Name(), c.Name)
			inv.UI.Flush()
			strayRemedy = "; first take those lines out of " + old.Name() + ", and keep any that this host needs in a separate file in /etc/cron.d; " +
				"see docs/cron.md#jobs-that-only-one-host-has"
		}
	}

	for _, f := range findings {
		f.Fatal = !inv.Cfg.Force
		printFinding(inv, f)
	}
	if inv.Cfg.Force || (findings == nil && strayRemedy == "") {
		return nil
	}

	inv.UI.Err("nothing was changed%s", strayRemedy)
	return invocation.ErrFailed
}
