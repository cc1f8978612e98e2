package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// This file handles runs that end without acquiring a lease or starting the job.

// Refused ends a run for which [Run.Ask] has returned an error.
func (r *Run) Refused(err error) Ending { return r.conclude(r.refused(err)) }

func (r *Run) refused(err error) Ending {
	e := Ending{Refusal: err, Exit: ExitOf(err)}
	e.Outcome, e.Reason = backends.Skipped, err.Error()

	if held, ok := errors.AsType[*backends.HeldError](err); ok && held.Attempts > 0 {
		if r.Request.Schedule != "" {
			e.Reason += "; " + schedule.RetryCaution
		}
		e.Reason += "; " + r.howToRunAgain(held)
	}

	switch {
	case e.Exit == Interrupted, e.Exit == Skipped && !errors.Is(err, catchup.ErrNotOwed):
	case e.Exit == Skipped: // --catch-up was started between ticks, and no tick needs to run
		e.Exit = Done
	case e.Exit == Done:
		e.Outcome = backends.Done
	case e.Exit == Usage:
		e.Outcome = backends.NotStarted
	default:
		return r.unavailable(e)
	}
	return e
}

// howToRunAgain returns advice on how to retry a run id that the store has refused because of
// earlier unsuccessful attempts.
//
// The advice never recommends --rerun, which runs the job even after a success. If another attempt
// succeeded before the user followed that advice, the work would be done twice.
func (r *Run) howToRunAgain(refusal *backends.HeldError) string {
	switch spent := r.Spec.Attempts > 0 && refusal.Attempts >= r.Spec.Attempts; {
	case spent:
		options := fmt.Sprint("--attempts ", refusal.Attempts+1)
		if r.Spec.Replace { // the attempt must not stop a newer run
			options += " --replace=false"
		}

		// Always advise the user to check what the job has done. Even an ordinary failure can leave
		// work half finished, and the store may no longer have a record of how the attempt ended.
		return "check what the job has done before you allow another attempt with " + options + " (--rerun would also repeat a success)"
	case r.Series != nil:
		return "to run it again, add --standby 0 --run-id " + r.Request.RunID
	}
	return "to run it again, use --standby 0"
}

// unavailable sets the outcome and exit status of a run that could not acquire its lease because a
// store was unavailable.
func (r *Run) unavailable(e Ending) Ending {
	e.Outcome = backends.Unavailable
	if storeset.IsOutage(e.Refusal) && r.Spec.OnUnavailable == Skip {
		e.Exit = Skipped
	}

	// A run that needs leases in several stores may have failed on a store other than the main one.
	// In that case, the run can still be recorded in the main store.
	down, named := errors.AsType[*backends.Error](e.Refusal)
	askedSeveral := len(r.Stores.With(storeset.Backend)) > 1 && r.Store != nil && r.Outage == nil
	if askedSeveral && named && down.Backend != r.Store.Name() && !r.Spec.Script {
		e.needsRecord = true
	}

	return e
}

// cannotStart returns the result of a run whose job cannot start, for example because its program
// is missing. If an operator has drained this host for maintenance, a missing program is expected,
// so the run is skipped instead of failing.
func (r *Run) cannotStart(why error) Ending {
	store, answer := r.Stores.Main().Open()
	if answer == nil {
		r.Store = store
		answer = holder.Probe(context.Background(), store, r.Request, holder.Options{Timeout: min(r.Spec.Timeout(), time.Second)})
	}
	if core.IsDrained(answer) {
		return r.refused(answer)
	}

	e := Ending{Exit: CannotExecute, needsRecord: answer == nil || backends.IsRefusal(answer)}
	e.Outcome, e.Reason = backends.NotStarted, why.Error()
	if start, ok := errors.AsType[*StartError](why); ok {
		e.Exit, e.startErr = start.Exit, start
	}
	return e
}
