package commands

import (
	"context"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

var hostsRow = &config.Command{
	Name: "hosts", MayBeProgram: true,
	Help: "list the hosts that run jobs and when each was last seen",
	Long: "A host is listed once it has tried to run a job at three consecutive ticks (scheduled times). If it later misses " +
		"three ticks at which other hosts tried to run the job, it is reported as silent, and lockrun hosts exits 1.\n" +
		"lockrun pause --host NAME stops a host from starting jobs, and lockrun forget --host NAME removes it from the list.",

	Access:  config.Reads,
	Options: "prefix json",
}

// doHosts lists the hosts, and exits 1 if one has gone silent.
func doHosts(inv *invocation.Invocation) error { return withStores(inv, hosts) }

func hosts(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	p := newPage(inv)
	silent, err := terminal.Hosts(ctx, storeset.Report{Set: set}, inv.Cfg, p)
	if err != nil {
		return err
	}

	writeErr := p.Flush()
	if len(silent) == 0 {
		return inv.Printed(writeErr, nil)
	}

	inv.UI.Notice("%s", goneSilent(inv, silent))
	return inv.Printed(writeErr, invocation.ErrFailed)
}

func goneSilent(inv *invocation.Invocation, hosts []string) string {
	return fmt.Sprintf("these hosts have gone silent: %s; they no longer request the locks of their scheduled jobs, "+
		"so check that cron is running there, or retire a host with %s", someKeys(hosts), inv.CommandLine("forget", "--host", "NAME"))
}

// checkHostAlone reports whether --host was given, and rejects combining it with a selection of
// keys or a run id.
func checkHostAlone(in *config.Input) (ofHost bool) {
	switch {
	case !in.Flagged("host"):
		return false
	case in.Host == "":
		in.Reject("--host is empty; pass a name listed by %s", terminal.AdviserFor(in.Config).Unvalidated().Command("hosts"))
	case len(in.Keys) > 0 || in.All || in.Prefix != "" || in.RunID != "":
		in.Reject("--host applies to all jobs on a host, so it cannot be combined with a key, --all, --prefix or --run-id; remove either --host or those arguments")
	}
	return true
}

// pauseHost drains a host, so that it starts no more jobs.
func pauseHost(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	host := inv.Cfg.Host

	warnIfShortened := watchPause(ctx, inv, set)
	seen, err := set.PauseHost(ctx, host, backends.Pause{By: inv.Operator(), Reason: inv.Cfg.Reason, For: inv.Cfg.For})
	if err != nil {
		return err
	}
	recordAudit(ctx, inv, set, backends.WasPaused)
	warnIfShortened()

	if seen {
		inv.UI.Announce("drained: host %q will not start jobs %s; other hosts are unaffected", host, pauseEnd(inv, inv.CommandLine("resume", "--host", host)))
	} else if err := warnUnknownHost(ctx, inv, set); err != nil {
		return err
	}

	if inv.Cfg.Wait == 0 {
		return nil
	}

	running, err := set.AwaitHost(ctx, host, inv.Cfg.Wait, waitNotice(inv))
	return stillRunning(ctx, inv, set, running, err)
}

// resumeHost ends a drain.
func resumeHost(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	ended, err := set.ResumeHost(ctx, inv.Cfg.Host)
	if err != nil {
		return err
	}
	if !ended {
		inv.UI.Err("nothing to resume: host %q is not drained; see %s", inv.Cfg.Host, inv.CommandLine("hosts"))
		return invocation.ErrFailed
	}

	recordAudit(ctx, inv, set, backends.Resumed)
	inv.UI.Announce("resumed: host %q can start jobs again", inv.Cfg.Host)
	return nil
}

// forgetHost retires a host.
func forgetHost(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	retired, err := set.RetireHost(ctx, inv.Cfg.Host)
	if err != nil {
		return err
	}
	if len(retired.Keys) == 0 && !retired.Drained {
		inv.UI.Err("nothing to forget: host %q is not listed for any job; see %s", inv.Cfg.Host, inv.CommandLine("hosts"))
		return invocation.ErrFailed
	}
	recordAudit(ctx, inv, set, backends.Forgotten)

	done := fmt.Sprintf("retired host %q from %s", inv.Cfg.Host, quantity(len(retired.Keys), "job"))
	if retired.Drained {
		inv.UI.Announce("%s; the host is no longer drained, so it will start jobs if its cron is still running", done)
	} else {
		inv.UI.Notice("%s", done)
	}
	return nil
}
