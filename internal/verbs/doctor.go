package verbs

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/doctor"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/show"
	"github.com/lockrun/lockrun/lease"
)

// doDoctor checks the stores, this host and, with --key, the settings of a job. Advice does not count as a failure.
func doDoctor(c *Call) error {
	open := func(cfg *config.Config) (backends.Backend, error) { return c.Open(cfg.Backends[0]) }
	codeNamed := func(name string) int { return config.CodeNamed(c.Manual.ExitCodes, name) }

	checks, err := (&doctor.Exam{Cfg: c.Cfg, Env: c.Env, Open: open, ExitCode: codeNamed, Timing: timingOf}).Checks()
	if err != nil {
		return err
	}

	var verdict error
	if slices.ContainsFunc(checks, func(k backends.Check) bool { return !k.OK }) {
		verdict = No
	}
	p := c.page()
	show.Findings(p, checks)
	return c.printed(p.Flush(), verdict)
}

// timingOf returns the timing that a run with this configuration would get.
func timingOf(cfg *config.Config) doctor.Timing {
	grant := backends.Grant{TTL: cfg.TTL, Drift: lease.Drift(cfg.TTL)}
	t := holder.NewTiming(grant, holder.Options{Heartbeat: cfg.Heartbeat, Grace: cfg.Grace})

	return doctor.Timing{Every: t.Heartbeat, Grace: t.Grace, Term: t.Deadlines(0).Stop}
}
