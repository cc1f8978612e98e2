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
)

// This file ends a run that has no lease, and whose job does not start.

// Refused ends a run for which [Run.Ask] has returned an error.
func (r *Run) Refused(err error) Ending { return r.conclude(r.refused(err)) }

func (r *Run) refused(err error) Ending {
	e := Ending{Refusal: err, Exit: ExitOf(err)}
	e.Outcome, e.Reason = backends.Skipped, err.Error()

	if held, ok := errors.AsType[*backends.HeldError](err); ok && held.Attempts > 0 {
		e.Reason += "; " + r.howToRunAgain(held)
	}

	switch {
	case e.Exit == Interrupted, e.Exit == Skipped && !errors.Is(err, catchup.ErrNotOwed):
	case e.Exit == Skipped: // a start between ticks that has nothing to do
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

// howToRunAgain is the advice for a run id whose earlier attempts are in the way. It may be followed after another attempt
// has succeeded, so it has to leave the done-mark in force.
func (r *Run) howToRunAgain(refusal *backends.HeldError) string {
	switch spent := r.Spec.Attempts > 0 && refusal.Attempts >= r.Spec.Attempts; {
	case spent: // a job may fail half-way too, and the store may no longer know how the attempt has ended
		return fmt.Sprintf("look at what it has done, before you allow one more with --attempts %d (--rerun would also repeat a success)",
			refusal.Attempts+1)
	case r.Series != nil:
		return "to run it again, add --standby 0 --run-id " + r.Request.RunID
	}
	return "to run it again, use --standby 0"
}

// unavailable ends a run whose store has given no answer.
func (r *Run) unavailable(e Ending) Ending {
	e.Outcome = backends.Unavailable
	if storeset.IsOutage(e.Refusal) && r.Spec.OnUnavailable == Skip {
		e.Exit = Skipped
	}

	// Of several stores, the first can still record that another one is down.
	down, named := errors.AsType[*backends.Error](e.Refusal)
	askedSeveral := len(r.Stores.With(storeset.Backend)) > 1 && r.Store != nil && r.Outage == nil
	if askedSeveral && named && down.Backend != r.Store.Name() && !r.Spec.Script {
		e.needsRecord = true
	}

	return e
}

// cannotStart ends a run whose job has failed its check. On a drained host that is no failure: the program may be under repair.
func (r *Run) cannotStart(why error) Ending {
	store, answer := r.Stores.Main().Open()
	if answer == nil {
		r.Store = store
		answer = holder.Probe(context.Background(), store, r.Request, holder.Options{Timeout: min(r.Spec.Timeout(), time.Second)})
	}
	if backends.IsDrained(answer) {
		return r.refused(answer)
	}

	e := Ending{Exit: CannotExecute, needsRecord: answer == nil || backends.Positive(answer)}
	e.Outcome, e.Reason = backends.NotStarted, why.Error()
	if start, ok := errors.AsType[*StartError](why); ok {
		e.Exit = start.Exit
	}
	return e
}
