// Package script implements acquire, renew and release, the subcommands with which a shell script
// manages its own lease.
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

// acquireResult is the result of lockrun acquire: the record of a new lease or of a refusal, and
// the exit status.
type acquireResult struct {
	Record backends.Record // has no outcome if the lease is held
	Exit   run.Exit

	// refusal identifies the signal that interrupted the request. The renewer ignores signals, so
	// it does not need to send this field.
	refusal error
}

// err returns the error that selects the exit code.
func (a acquireResult) err() error {
	return invocation.ErrorOf(run.Ending{Exit: a.Exit, Refusal: a.refusal})
}

func (a acquireResult) granted() bool { return a.Record.Outcome == "" }

// noJob stands in for the script, which needs no preparation.
type noJob struct{ run.Unprepared }

// newRun returns a run for the one step of the script's lease that this process performs.
func newRun(inv *invocation.Invocation, shutdown run.Shutdown) *run.Run {
	return messages.Attach(inv, inv.NewRun(shutdown, ""))
}

// Acquire acquires a lease for a shell script and prints its token.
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

// takeWithoutRenewer acquires a lease that the script must renew itself.
func takeWithoutRenewer(inv *invocation.Invocation, signals *invocation.Signals) acquireResult {
	r := newRun(inv, signals)
	defer r.Close()

	if err := r.Ask(noJob{}); err != nil {
		return refuse(r, err)
	}

	a := handOver(inv, r.SoFar())
	if !a.granted() {
		_ = r.Lease.Abandon() // the script cannot release the lease without the token
	}
	return a
}

// refuse reports that the lease was not granted, and returns the result.
func refuse(r *run.Run, err error) acquireResult {
	e := r.Refused(err)
	return acquireResult{Record: r.Record(e), Exit: e.Exit, refusal: e.Refusal}
}

// failAcquire prints a failure that did not come from the store, and returns the result.
func failAcquire(inv *invocation.Invocation, exit run.Exit, format string, a ...any) acquireResult {
	reason := fmt.Sprintf(format, a...)
	inv.UI.Err("%s", reason)

	return acquireResult{Record: backends.Record{Key: inv.Cfg.Key, Outcome: backends.NotStarted, Reason: reason}, Exit: exit}
}

// handOver passes the lease to the script through the result file and stdout. If that fails, the
// caller must release the lease. Unlike in a run, failing to write the result file is fatal,
// because the script might read an earlier lease's slot from it.
func handOver(inv *invocation.Invocation, lease backends.Record) acquireResult {
	if inv.Cfg.ResultFile != "" {
		if err := observe.WriteResult(inv.Cfg.ResultFile, nil, lease, 0, ""); err != nil {
			inv.Cfg.ResultFile = "" // avoids a second attempt and a second error message
			return failAcquire(inv, run.No, "cannot write the result file, so the lease was released: %v", err)
		}
	}

	if err := printToken(inv, lease.Token); err != nil {
		return failAcquire(inv, run.No, "cannot print the token, so the lease was released: %v", err)
	}
	return acquireResult{Record: lease}
}

// printToken bypasses os.File, which would raise SIGPIPE and kill lockrun while it holds the lease.
// A closed stdout counts as a failure, although the Go runtime has reopened it as /dev/null.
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

// Release releases a script's lease, and records the outcome that corresponds to the exit code in
// --status. Without --status, it records a success, or a failure if the lease has a run id.
func Release(inv *invocation.Invocation) error {
	end := backends.End{ExitCode: inv.Cfg.Status}
	switch {
	case end.ExitCode == nil:
	case *end.ExitCode == 0:
		end.Outcome = backends.Succeeded
	default:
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

// withLease opens the store and calls do, which operates on the lease identified by --key and
// --token. It prints any failure, and returns an error that selects the exit code.
func withLease(inv *invocation.Invocation, do func(*run.Run, core.Backend) error) error {
	r := newRun(inv, &run.ContextShutdown{Context: context.Background()})
	defer r.Close()

	store, err := r.Stores.Combined()
	if err != nil {
		return inv.Fail(err)
	}

	err = do(r, store)
	held, isHeld := errors.AsType[*backends.HeldError](err)
	additional, lostAdditional := errors.AsType[*holder.LostKeyError](err)
	unknown, noStatus := errors.AsType[*holder.NoStatusError](err)

	switch {
	case noStatus:
		inv.UI.Err("released the lock %q, but recorded the run id %q as failed, because a success needs --status, as in --status $?%s",
			inv.Cfg.Key, unknown.RunID, terminal.Then("; if the work did succeed", terminal.AdviserFor(inv.Cfg).MarkDone(inv.Cfg.Key, unknown.RunID)))
		return invocation.Status(run.Usage)
	case lostAdditional:
		inv.UI.Err("the lease of %q with token %d is no longer held, because its additional key %q was unlocked or has expired; "+
			"stop the work that depends on the lock",
			inv.Cfg.Key, inv.Cfg.Token, additional.Key)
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
