package apply

import (
	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
)

// refuseHarm rejects changes that would delete, repeat or fail to protect a job, and the faults
// that [crontab.Compare] found. With --force it only warns. No message advises --force, because
// that would also override all other checks.
func refuseHarm(inv *invocation.Invocation, old installed.Crontab, changes []crontab.Change, faults []crontab.Finding) error {
	report := inv.UI.Err
	if inv.Cfg.Force {
		report = inv.UI.Warn
	}

	// A system crontab that is only compared may not be the one that the result will replace.
	replacesOld := !inv.Cfg.System || inv.Cfg.To != ""

	var strayRemedy string
	findings := append(faults, secondStarts(inv, changes)...)
	for _, c := range changes {
		switch {
		case c.Detaches:
			findings = append(findings, crontab.Finding{Line: c.Line, Text: crontab.DetachedWork, Severity: crontab.Fault})
		case c.Stray && replacesOld:
			report("line %d of %s (%s) is missing from the new file, and would be deleted", c.Line, old.Name(), c.Name)
			inv.UI.Flush()
			strayRemedy = "; first take those lines out of " + old.Name() + "; " +
				"for a job that this host needs and the new file does not replace, see docs/cron.md#jobs-that-only-one-host-has"
		}
	}

	printFindings(inv, findings, lowestRefused(inv))
	if inv.Cfg.Force || (len(findings) == 0 && strayRemedy == "") {
		return nil
	}

	inv.UI.Err("nothing was changed%s", strayRemedy)
	return invocation.ErrFailed
}

// hasOtherSettings returns the function for [crontab.Options.HasOtherSettings].
func hasOtherSettings(inv *invocation.Invocation, old installed.Crontab, o crontab.Options) func(string) bool {
	cron, known := installed.CronOf(o.Host), map[string]bool{}

	// A file that this host's cron does not read may be meant for another host.
	isForOtherHost := inv.Cfg.To != "" && !cron.File(old.Path, inv.Env).IsRead()

	return func(user string) bool {
		if _, cached := known[user]; !cached {
			account, _ := installed.AccountOf(user, inv.Env) // cron's environment rarely depends on it
			known[user] = isForOtherHost || cron.MayConfigure(account, old, inv.Env)
		}
		return known[user]
	}
}
