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
func newRun(inv *invocation.Invocation, shutdown run.Shutdown) *run.Run {
	return messages.Follow(inv, inv.NewRun(shutdown, ""))
}

// Acquire takes a lease for a shell script and prints its token.
func Acquire(inv *invocation.Invocation) error {
	take := takeWithoutRenewer
	if inv.Cfg.WhilePID != 0 {
		take = startRenewer
	}

	a := take(inv, invocation.Listen())
	if !a.granted() {
		inv.WriteResult(a.Record, inv.ExitCode(inv.Cfg, a.err()), a.Record.Reason)
	}
	return a.err()
}

// takeWithoutRenewer takes a lease that only the script renews.
func takeWithoutRenewer(inv *invocation.Invocation, signals *invocation.Signals) acquireResult {
	r := newRun(inv, signals)
	defer r.Close()

	if err := r.Ask(noJob{}); err != nil {
		return refuse(r, err)
	}

	a := handOver(inv, r.SoFar())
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
func failAcquire(inv *invocation.Invocation, exit run.Exit, format string, a ...any) acquireResult {
	reason := fmt.Sprintf(format, a...)
	inv.UI.Err("%s", reason)

	return acquireResult{Record: backends.Record{Key: inv.Cfg.Key, Outcome: backends.NotStarted, Reason: reason}, Exit: exit}
}

// handOver tells the script about its lease. If that fails, the caller has to give the lease back. Unlike a run, acquire
// depends on the result file: the script might read the slot of an earlier lease from it.
func handOver(inv *invocation.Invocation, lease backends.Record) acquireResult {
	if inv.Cfg.ResultFile != "" {
		if err := observe.WriteResult(inv.Cfg.ResultFile, lease, 0, ""); err != nil {
			inv.Cfg.ResultFile = "" // one complaint is enough
			return failAcquire(inv, run.No, "cannot write the result file, so the lease was released: %v", err)
		}
	}

	if err := printToken(inv, lease.Token); err != nil {
		return failAcquire(inv, run.No, "cannot print the token, so the lease was released: %v", err)
	}
	return acquireResult{Record: lease}
}

// printToken avoids os.File, whose SIGPIPE would kill lockrun with the lease taken. A closed stdout counts as a failure,
// although Go has opened /dev/null in its place.
func printToken(inv *invocation.Invocation, token int64) error {
	fd := ui.FdOf(inv.Out)
	if fd < 0 || (fd == 1 && supervise.WasClosed(fd)) {
		return errors.New("stdout is closed")
	}

	return ui.WriteRaw(fd, strconv.FormatInt(token, 10)+"\n")
}

// Renew restarts the TTL of a lease.
func Renew(inv *invocation.Invocation) error {
	return withLease(inv, func(r *run.Run, store core.Backend) error {
		ttl, err := r.RenewScript(store, inv.Cfg.Token, inv.Cfg.TTL)
		if err != nil {
			return err
		}

		inv.UI.Info("renewed the lease of %q (token %d) on %s for %s", inv.Cfg.Key, inv.Cfg.Token, store.Name(), ui.Duration(ttl))
		return nil
	})
}

// Release ends a script's lease as a job with the exit code of --status would. Without that, it records a success.
func Release(inv *invocation.Invocation) error {
	end := backends.End{Outcome: backends.Succeeded, ExitCode: inv.Cfg.Status}
	if inv.Cfg.Status != nil && *inv.Cfg.Status != 0 {
		end.Outcome = backends.Failed
	}

	return withLease(inv, func(r *run.Run, store core.Backend) error {
		held, err := r.ReleaseScript(store, inv.Cfg.Token, end)
		if err != nil {
			return err
		}

		inv.UI.Info("released the lease of %q (token %d) on %s after %s", inv.Cfg.Key, inv.Cfg.Token, store.Name(), ui.Duration(held))
		return nil
	})
}

// withLease opens the store for do, and explains a refusal of the lease that --key and --token name.
func withLease(inv *invocation.Invocation, do func(*run.Run, core.Backend) error) error {
	r := newRun(inv, &run.ContextShutdown{Context: context.Background()})
	defer r.Close()

	store, err := r.Stores.Combined()
	if err != nil {
		return inv.Fail(err)
	}

	err = do(r, store)
	held, isHeld := errors.AsType[*backends.HeldError](err)
	further, lostFurther := errors.AsType[*holder.LostKeyError](err)

	switch {
	case lostFurther:
		inv.UI.Err("the lease of %q with token %d is no longer held, because its additional key %q was unlocked or has expired; "+
			"stop the work that depends on the lock",
			inv.Cfg.Key, inv.Cfg.Token, further.Key)
	case errors.Is(err, backends.ErrLost):
		inv.UI.Err("the lease of %q with token %d is no longer held: it was released or unlocked, or has expired; stop the work that depends on the lock",
			inv.Cfg.Key, inv.Cfg.Token)
	case isHeld:
		inv.UI.Err("token %d belongs to a running job on %s%s",
			held.Token, held.Holder, terminal.Then("; to stop that job", terminal.AdviserFor(inv.Cfg).Stop(inv.Cfg.Key, held.Token)))
	case err != nil:
		return inv.Fail(err)
	}

	return invocation.ErrorOf(run.Ending{Exit: run.ExitOf(err)})
}
