package commands

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

var stopRow = &config.Command{
	Name: "stop", Args: "KEY", MinArgs: 1, MaxArgs: 1,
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

// doStop asks the holders of a key to stop their jobs, and waits until they have.
func doStop(c *invocation.Invocation) error { return withStores(c, stop) }

func stop(ctx context.Context, c *invocation.Invocation, set *storeset.Set) error {
	key := c.Cfg.Keys[0]
	jobs, err := set.Stop(ctx, storeset.StopRequest{
		Key: key, Token: c.Cfg.Token, Reason: "asked to stop by " + c.Operator(), Wait: c.Cfg.Wait,
		Asked: func(job backends.State) { tellAsked(c, job) },
	})

	switch notHeld := errors.Is(err, backends.ErrNotHeld); {
	case notHeld && c.Cfg.Token != 0:
		c.UI.Err("nothing to stop: %q is not running with token %d; see %s", key, c.Cfg.Token, c.CommandLine("status"))
		return invocation.ErrFailed
	case notHeld:
		c.UI.Err("nothing to stop: %q is not running", key)
		return invocation.ErrFailed
	}

	var exitErr error
	for _, job := range jobs {
		if !tellFate(c, job) {
			exitErr = invocation.ErrFailed
		}
	}
	return cmp.Or(err, exitErr)
}

// tellAsked says at once if a holder is unlikely to hear the request.
func tellAsked(c *invocation.Invocation, job backends.State) {
	c.UI.Notice("asked %s to stop %q", job.Holder, job.Key)

	if job.Overdue {
		c.UI.Warn("%s", terminal.AdviserFor(c.Cfg).Overdue(job, job.ExpiresAt.Add(-*job.ExpiresIn)))
	}
}

// tellFate says what became of a job, and reports whether it is gone.
func tellFate(c *invocation.Invocation, s storeset.Stopped) bool {
	switch job := s.Job; s.Fate {
	case storeset.Ended:
		c.UI.Notice("stopped %q on %s", job.Key, job.Holder)
		return true
	case storeset.Crashed:
		c.UI.Warn("%q on %s has crashed instead of stopping: %s; a host that is waiting with --standby may start the job again (see %s)",
			job.Key, job.Holder, terminal.WhyCrashed, c.CommandLine("status"))
		return true
	case storeset.Unstoppable:
		c.UI.Err("%s", terminal.AdviserFor(c.Cfg).Unstoppable(job))
	case storeset.Unlocked:
		c.UI.Err("the lease of %q was %s in the meantime, so the job may still be running; check the processes on %s", job.Key, s.Reason, job.Holder)
	case storeset.Vanished:
		c.UI.Err("the lease of %q has disappeared without a history record, so the job may still be running; check the processes on %s", job.Key, job.Holder)
	default:
		c.UI.Err("%q on %s has not stopped within %s, and the stop request remains in effect%s", job.Key, job.Holder, ui.Duration(c.Cfg.Wait),
			terminal.AdviserFor(c.Cfg).ThenUnlock("if that host is dead, release the lock", job))
	}

	return false
}
