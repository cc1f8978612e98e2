package run

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// This file detects changes in a job's health that a run has caused: a recovery, or an automatic
// pause by --pause-after.

// startHealthCheck checks in the background whether the job was failing before this run. It does
// nothing unless the observer subscribes to EventRecovered.
//
// It sets r.wasFailed to a function that waits for the result. A successful run must call that
// function before releasing its lease, because the release may delete the record of the earlier
// failure.
func (r *Run) startHealthCheck() {
	if r.Lease == nil || !r.Observer.Wants(EventRecovered) {
		return
	}

	limit := min(r.Spec.Timeout(), r.Lease.TTL/8)
	answer := make(chan bool, 1)
	r.wasFailed = sync.OnceValue(func() bool { return <-answer })

	go func() {
		key, err := holder.Call(context.Background(), limit, r.readKey)
		answer <- err == nil && health.FailedUntilNow(key)
	}()
}

func (r *Run) readKey(ctx context.Context) (*core.Entry, error) {
	entries, err := survey.Collect(r.Store.Survey(ctx, core.Selection{Keys: []string{r.Spec.Key}}))
	if err != nil {
		return nil, err
	}
	return entries[0], nil
}

// recovered reports whether the job was failing before this run and is healthy now. A successful
// run does not always make the job healthy: the run may have been for an old tick, while a newer
// tick has failed.
func (r *Run) recovered(e Ending) bool {
	if e.Outcome != backends.Succeeded || e.duplicated || r.wasFailed == nil {
		return false
	}
	if !r.wasFailed() && !r.followsBadRun() {
		return false
	}

	key, err := queryAfterRun(r, r.readKey)
	if err != nil {
		return true // assume a recovery, so that the alert is closed
	}
	return health.Evaluate(key).Health != health.Failed && health.OpenDuplicate(key.Recent) == nil
}

// followsBadRun reports whether any run between the previous success and this run went wrong (see
// Outcome.Bad).
//
// It reads the history, because the job's health status can hide an earlier failure. Suppose that
// one run fails and triggers an alert, and an operator stops the next run. A stopped run is not a
// failure, so the job looks healthy, but the alert stays open until a run emits EventRecovered.
func (r *Run) followsBadRun() bool {
	if r.Lease.Failures == 0 {
		return false
	}

	q := backends.Query{Key: r.Spec.Key, Outcomes: backends.Runs, Limit: r.Lease.Failures + 1}

	records, err := r.History(q)
	if err != nil || len(records) < q.Limit {
		// The previous run did not succeed, but the history is too incomplete to show why. Assume
		// the usual cause, a failure, so that the caller reports a recovery and any open alert is
		// closed.
		return true
	}
	return slices.ContainsFunc(records, func(rec backends.Record) bool { return rec.Outcome.Bad() })
}

// pausedItself returns the reason to show in a warning if this run caused --pause-after to pause
// the key. A run can cause that by failing, or by detecting that an earlier run crashed. Every
// other run gets "", so that the warning is not repeated each time a run is skipped during the
// pause. known is false if the store has not confirmed a release, or cannot be read.
func (r *Run) pausedItself(e Ending) (why string, known bool) {
	byCrashes := e.Refusal != nil && r.foundPause.Load()
	if pause := automaticPause(e.Refusal); pause != nil && byCrashes {
		return pause.Reason, true
	}

	byResult := e.Outcome.Bad() && !e.ReleasedAt.IsZero() && (r.Spec.PauseAfter > 0 || r.Lease.Paused())
	if !byCrashes && !byResult {
		return "", !e.ReleasedAt.IsZero()
	}

	key, err := queryAfterRun(r, r.readKey)
	if err != nil || !health.Evaluate(key).PausedItself {
		return "", err == nil
	}
	return health.PauseOf(key).Reason, true
}

// automaticPause returns err if it is a refusal by a pause that --pause-after set, or else nil.
func automaticPause(err error) *backends.HeldError {
	if held, ok := errors.AsType[*backends.HeldError](err); ok && held.Paused && held.Holder == reason.PauseAfter {
		return held
	}
	return nil
}

// withPossiblePause adds to the reason of e that the job may be paused, if the run may have reached
// the --pause-after limit. A paused job causes no further alert, so this alert must mention the
// pause even without the store's confirmation. Lease.Failures is only an estimate of the store's
// count, because it includes the failures before a resume, and omits those of concurrent runs.
func (r *Run) withPossiblePause(e Ending) Ending {
	counts := r.Lease != nil && !r.FellBack() && e.Outcome.Bad() && e.Outcome.Started()
	if counts && r.Spec.PauseAfter > 0 && (r.Spec.Slots > 1 || r.Lease.Failures+1 >= r.Spec.PauseAfter) {
		e.Reason = reason.MaybePaused(e.Reason)
	}
	return e
}

// History queries the store's history. It is meant for use after the run has ended.
func (r *Run) History(q backends.Query) ([]backends.Record, error) {
	return queryAfterRun(r, func(ctx context.Context) ([]backends.Record, error) { return r.Store.History(ctx, q) })
}

// FirstToWarn reports whether this run is the first run of its key to warn about subject. It
// returns true if the store fails, because a duplicate warning is better than none.
func (r *Run) FirstToWarn(subject string) bool { return r.firstToWarnOn(r.Spec.Key, subject) }

func (r *Run) firstToWarnOn(key, subject string) bool {
	first, err := queryAfterRun(r, func(ctx context.Context) (bool, error) {
		return r.Store.FirstToWarn(ctx, key, subject, r.Request.Owner)
	})
	return first || err != nil
}

// queryAfterRun sends a request after the run has ended. The request is limited by the backend
// timeout, and is cancelled early on shutdown.
func queryAfterRun[T any](r *Run, ask func(context.Context) (T, error)) (answer T, _ error) {
	err := r.shutdown.Hurry(func(ctx context.Context) (err error) {
		answer, err = holder.Call(ctx, r.Spec.Timeout(), ask)
		return err
	})
	return answer, err
}
