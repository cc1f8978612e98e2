package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

var stopRow = &config.Command{
	Name: "stop", Args: "KEY", MinArgs: 1, MaxArgs: 1, MayBeProgram: true,
	Help: "stop a running job, on whichever host it runs",
	Long: "The job receives SIGTERM, then SIGKILL after its --grace period. The lock is held until the job's processes exit.\n" +
		"stop exits 1 if no job was running, or if the job did not stop in time.",

	Access:  config.Writes,
	Options: "wait holder token", FlagsOnly: "wait token",
	Variants: map[string]config.Variant{
		"wait":  {Help: "how long to wait for the job to stop", Default: "2m"},
		"token": {Help: "stop only the run with this token"},
	},
	Check: checkStop,
}

func checkStop(in *config.Input) {
	if !in.Given("wait") {
		in.Wait = 2 * time.Minute
	}
}

// doStop sends a stop request to each holder of a key, and waits for the jobs to end.
func doStop(inv *invocation.Invocation) error { return withStores(inv, stop) }

func stop(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	key := inv.Cfg.Keys[0]
	jobs, err := set.Stop(ctx, storeset.StopRequest{
		Key: key, Token: inv.Cfg.Token, Reason: "asked to stop by " + inv.Operator(), Wait: inv.Cfg.Wait,
		Asked: func(job backends.State) { reportStopRequest(inv, job) },
	})

	if errors.Is(err, backends.ErrNotHeld) {
		inv.UI.Err("nothing to stop: %q is not running%s", key, notRunningDetail(inv))
		return invocation.ErrFailed
	}

	var exitErr error
	for _, job := range jobs {
		if !reportStopResult(inv, job) {
			exitErr = invocation.ErrFailed
		}
	}
	return cmp.Or(err, exitErr)
}

// notRunningDetail completes the message that a job is not running.
func notRunningDetail(inv *invocation.Invocation) string {
	var token string
	if inv.Cfg.Token != 0 {
		token = fmt.Sprintf(" with token %d", inv.Cfg.Token)
	}

	switch {
	case selectsNoStore(inv.Cfg):
		return token + " on the local store; " + selectStore
	case token != "":
		return token + "; see " + inv.CommandLine("status")
	}
	return ""
}

// reportStopRequest prints that a stop was requested, and warns immediately if the holder is
// unlikely to receive the request.
func reportStopRequest(inv *invocation.Invocation, job backends.State) {
	inv.UI.Notice("asked %s to stop %q", job.Holder, job.Key)

	if job.Overdue {
		inv.UI.Warn("%s", terminal.AdviserFor(inv.Cfg).Overdue(job, job.ExpiresAt.Add(-*job.ExpiresIn)))
	}
}

// reportStopResult prints the result of a stop request, and reports whether the job has ended.
func reportStopResult(inv *invocation.Invocation, s storeset.Stopped) bool {
	switch job := s.Job; s.Fate {
	case storeset.Ended:
		inv.UI.Notice("stopped %q on %s", job.Key, job.Holder)
		return true
	case storeset.Crashed:
		inv.UI.Warn("%q on %s has crashed instead of stopping: %s; a host that is waiting with --standby may start the job again (see %s)",
			job.Key, job.Holder, terminal.WhyCrashed, inv.CommandLine("status"))
		return true
	case storeset.Unstoppable:
		inv.UI.Err("%s", terminal.AdviserFor(inv.Cfg).Unstoppable(job))
	case storeset.Unlocked:
		inv.UI.Err("the lease of %q was %s in the meantime, so the job may still be running; check the processes on %s", job.Key, s.Reason, job.Holder)
	case storeset.Vanished:
		inv.UI.Err("the lease of %q has disappeared without a history record, so the job may still be running; check the processes on %s", job.Key, job.Holder)
	default:
		inv.UI.Err("%q on %s has not stopped within %s, and the stop request remains in effect%s", job.Key, job.Holder, ui.Duration(inv.Cfg.Wait),
			terminal.AdviserFor(inv.Cfg).ThenUnlock("if that host is dead, release the lock", job))
	}

	return false
}
