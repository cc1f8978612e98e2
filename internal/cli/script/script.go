// Package script has the commands with which a shell script holds a lease, a step at a time: acquire, renew and release.
package script

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/messages"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

// acquireResult is what lockrun acquire reports: the record of a lease that has just begun, or of a refusal.
type acquireResult struct {
	Record backends.Record // has no outcome if the lease is held
	Exit   run.Exit

	// refusal identifies the signal that interrupted the request. The renewer ignores signals, so it
	// does not need to send this field.
	refusal error
}

// err returns the error that selects the exit code.
func (a acquireResult) err() error {
	return invocation.ErrorOf(run.Ending{Exit: a.Exit, Refusal: a.refusal})
}

func (a acquireResult) granted() bool { return a.Record.Outcome == "" }

// noJob stands for the script, which needs no preparing.
type noJob struct{ run.Unprepared }

// newRun returns the part of the script's run that this process has.
func newRun(c *invocation.Invocation, shutdown run.Shutdown) *run.Run {
	return messages.Follow(c, c.NewRun(shutdown, ""))
}

// Acquire takes a lease for a shell script and prints its token.
func Acquire(c *invocation.Invocation) error {
	take := takeWithoutRenewer
	if c.Cfg.WhilePID != 0 {
		take = startRenewer
	}

	a := take(c, invocation.Listen())
	if !a.granted() {
		c.WriteResult(a.Record, c.ExitCode(c.Cfg, a.err()), a.Record.Reason)
	}
	return a.err()
}

// takeWithoutRenewer takes a lease that only the script renews.
func takeWithoutRenewer(c *invocation.Invocation, signals *invocation.Signals) acquireResult {
	r := newRun(c, signals)
	defer r.Close()

	if err := r.Ask(noJob{}); err != nil {
		return refuse(r, err)
	}

	a := handOver(c, r.SoFar())
	if !a.granted() {
		_ = r.Lease.Abandon() // without the token, nobody could release it
	}
	return a
}

// refuse ends an acquire that did not get the lease.
func refuse(r *run.Run, err error) acquireResult {
	e := r.Refused(err)
	return acquireResult{Record: r.Record(e), Exit: e.Exit, refusal: e.Refusal}
}

// failAcquire ends an acquire for a reason that is not the store's, and prints it.
func failAcquire(c *invocation.Invocation, exit run.Exit, format string, a ...any) acquireResult {
	reason := fmt.Sprintf(format, a...)
	c.UI.Err("%s", reason)

	return acquireResult{Record: backends.Record{Key: c.Cfg.Key, Outcome: backends.NotStarted, Reason: reason}, Exit: exit}
}

// handOver tells the script about its lease. If that fails, the caller has to give the lease back. Unlike a run, acquire
// depends on the result file: the script might read the slot of an earlier lease from it.
func handOver(c *invocation.Invocation, lease backends.Record) acquireResult {
	if c.Cfg.ResultFile != "" {
		if err := observe.WriteResult(c.Cfg.ResultFile, lease, 0, ""); err != nil {
			c.Cfg.ResultFile = "" // one complaint is enough
			return failAcquire(c, run.No, "cannot write the result file, so the lease was released: %v", err)
		}
	}

	if err := printToken(c, lease.Token); err != nil {
		return failAcquire(c, run.No, "cannot print the token, so the lease was released: %v", err)
	}
	return acquireResult{Record: lease}
}

// printToken avoids os.File, whose SIGPIPE would kill lockrun with the lease taken. A closed stdout counts as a failure,
// although Go has opened /dev/null in its place.
func printToken(c *invocation.Invocation, token int64) error {
	fd := ui.FdOf(c.Out)
	if fd < 0 || (fd == 1 && supervise.WasClosed(fd)) {
		return errors.New("stdout is closed")
	}

	return ui.WriteRaw(fd, strconv.FormatInt(token, 10)+"\n")
}

// Renew restarts the TTL of a lease.
func Renew(c *invocation.Invocation) error {
	return withLease(c, func(r *run.Run, store core.Backend) error {
		ttl, err := r.RenewScript(store, c.Cfg.Token, c.Cfg.TTL)
		if err != nil {
			return err
		}

		c.UI.Info("renewed the lease of %q (token %d) on %s for %s", c.Cfg.Key, c.Cfg.Token, store.Name(), ui.Duration(ttl))
		return nil
	})
}

// Release ends a script's lease as a job with the exit code of --status would. Without that, it records a success.
func Release(c *invocation.Invocation) error {
	end := backends.End{Outcome: backends.Succeeded, ExitCode: c.Cfg.Status}
	if c.Cfg.Status != nil && *c.Cfg.Status != 0 {
		end.Outcome = backends.Failed
	}

	return withLease(c, func(r *run.Run, store core.Backend) error {
		held, err := r.ReleaseScript(store, c.Cfg.Token, end)
		if err != nil {
			return err
		}

		c.UI.Info("released the lease of %q (token %d) on %s after %s", c.Cfg.Key, c.Cfg.Token, store.Name(), ui.Duration(held))
		return nil
	})
}

// withLease opens the store for do, and explains a refusal of the lease that --key and --token name.
func withLease(c *invocation.Invocation, do func(*run.Run, core.Backend) error) error {
	r := newRun(c, &run.ContextShutdown{Context: context.Background()})
	defer r.Close()

	store, err := r.Stores.Combined()
	if err != nil {
		return c.Fail(err)
	}

	err = do(r, store)
	held, isHeld := errors.AsType[*backends.HeldError](err)
	further, lostFurther := errors.AsType[*holder.LostKeyError](err)

	switch {
	case lostFurther:
		c.UI.Err("the lease of %q with token %d is no longer held, because its additional key %q was unlocked or has expired; "+
			"stop the work that depends on the lock",
			c.Cfg.Key, c.Cfg.Token, further.Key)
	case errors.Is(err, backends.ErrLost):
		c.UI.Err("the lease of %q with token %d is no longer held: it was released or unlocked, or has expired; stop the work that depends on the lock",
			c.Cfg.Key, c.Cfg.Token)
	case isHeld:
		c.UI.Err("token %d belongs to a running job on %s%s",
			held.Token, held.Holder, terminal.Then("; to stop that job", terminal.AdviserFor(c.Cfg).Stop(c.Cfg.Key, held.Token)))
	case err != nil:
		return c.Fail(err)
	}

	return invocation.ErrorOf(run.Ending{Exit: run.ExitOf(err)})
}
