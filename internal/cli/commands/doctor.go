package commands

import (
	"context"
	"reflect"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/doctor"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/lease"
)

var doctorRow = &config.Command{
	Name: "doctor",
	Help: "diagnose problems with the store and this host",
	Long: "Pass a job's key and options to check them too, without running the job. Exits 1 if a check fails.",

	Access: config.Reads, RunOptions: config.ExaminesRun,
	Options: "json",
	Variants: map[string]config.Variant{
		"key": {Default: "no job is checked"},
	},
}

// doDoctor checks the stores, this host and, with --key, the settings of a job. Advice does not
// count as a failure.
func doDoctor(inv *invocation.Invocation) error {
	adoptRunInPod(inv)
	return withStores(inv, examine)
}

// adoptRunInPod makes doctor check the options of the lockrun process that runs the same key in
// this container. Those options are in the pod's args, which kubectl exec does not pass on. It does
// nothing if the user gave doctor other options to check.
func adoptRunInPod(inv *invocation.Invocation) {
	runs := runsInPod(inv, inv.Cfg.Key)
	if len(runs) == 0 {
		return
	}

	keyOnly, _ := config.Read(inv.Manual.Commands, []string{inv.Cfg.Subcommand, "--key=" + inv.Cfg.Key}, inv.Env, inv.Manual.ExitCodes)
	keyOnly.JSON = inv.Cfg.JSON
	if !reflect.DeepEqual(keyOnly, inv.Cfg) {
		return
	}

	adopted := *runs[0].Cfg
	adopted.Subcommand, adopted.JSON, adopted.ReadOnly = inv.Cfg.Subcommand, inv.Cfg.JSON, true
	*inv.Cfg = adopted
	inv.UI.Announce("checking the options of process %d, which runs %q in this container", runs[0].PID, inv.Cfg.Key)
}

func examine(_ context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	codeNamed := func(name string) int { return config.CodeNamed(inv.Manual.ExitCodes, name) }

	checks := (&doctor.Checker{Cfg: inv.Cfg, Env: inv.Env, Stores: set, ExitCode: codeNamed, Timing: timingOf}).Checks()

	var exitErr error
	if slices.ContainsFunc(checks, func(k backends.Check) bool { return !k.OK }) {
		exitErr = invocation.ErrFailed
	}
	if !inv.Cfg.JSON {
		for i := range checks {
			checks[i].Remedy = terminal.AdviserFor(inv.Cfg).InRemedy(checks[i].Remedy)
		}
	}

	p := newPage(inv)
	terminal.Findings(p, checks)
	return inv.Printed(p.Flush(), exitErr)
}

// timingOf returns the timing that a run with this configuration would get.
func timingOf(cfg *config.Config) doctor.Timing {
	grant := backends.Grant{TTL: cfg.TTL, Drift: lease.Drift(cfg.TTL)}
	t := holder.NewTiming(grant, holder.Options{Heartbeat: cfg.Heartbeat, Grace: cfg.Grace})

	return doctor.Timing{Heartbeat: t.Heartbeat, Grace: t.Grace, Term: t.Deadlines(0).Stop}
}
