package run

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/reason"
)

// This file finds out what a run has changed about its job's health: a recovery, or a pause by --pause-after.

// startHealthCheck reads, while the job starts, whether it counts as failed, if somebody wants to hear of a recovery. The release
// may drop the record that says so. So wasFailed has to return before a success is released.
func (r *Run) startHealthCheck() {
	if r.Lease == nil || !r.Observer.Hears(EventRecovered) {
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

func (r *Run) readKey(ctx context.Context) (*backends.Entry, error) {
	entries, err := survey.Collect(r.Store.Survey(ctx, backends.Selection{Keys: []string{r.Spec.Key}}))
	if err != nil {
		return nil, err
	}
	return entries[0], nil
}

// recovered reports whether a success has ended a problem, if somebody wants to know. The success of a backfill need not.
func (r *Run) recovered(e Ending) bool {
	if e.Outcome != backends.Succeeded || r.wasFailed == nil {
		return false
	}
	if !r.wasFailed() && !r.followsBadRun() {
		return false
	}

	key, err := queryAfterRun(r, r.readKey)
	return err != nil || health.Judge(key).Health != health.Failed // if in doubt, an alert must not stay open
}

// followsBadRun reports whether a run has gone wrong since the last success. A run that somebody stopped has not. But it
// makes the job healthy without closing the alert of a failure before it.
func (r *Run) followsBadRun() bool {
	if r.Lease.Failures == 0 {
		return false
	}

	q := backends.Query{Key: r.Spec.Key, Outcomes: backends.Runs, Limit: r.Lease.Failures + 1}

	records, err := r.History(q)
	if err != nil || len(records) < q.Limit { // most runs without success are problems, and an alert must not stay open
		return true
	}
	return slices.ContainsFunc(records, func(rec backends.Record) bool { return rec.Outcome.Bad() })
}

// pausedItself returns why --pause-after has paused the key, or "". Only one run says so: the one that has failed, or has found
// the crash. The runs that are skipped afterwards are silent.
func (r *Run) pausedItself(e Ending) (why string) {
	if e.Refusal != nil {
		held, isHeld := errors.AsType[*backends.HeldError](e.Refusal)
		if isHeld && held.Paused && held.Holder == reason.PauseAfter && r.foundCrash.Load() {
			return held.Reason
		}
	}
	if r.Spec.PauseAfter == 0 || !e.Outcome.Bad() || e.ReleasedAt.IsZero() {
		return ""
	}

	key, err := queryAfterRun(r, r.readKey)
	if err != nil || !health.Judge(key).PausedItself {
		return ""
	}
	return health.PauseOf(key).Reason
}

// History asks the run's store after the run has ended.
func (r *Run) History(q backends.Query) ([]backends.Record, error) {
	return queryAfterRun(r, func(ctx context.Context) ([]backends.Record, error) { return r.Store.History(ctx, q) })
}

// FirstToWarn reports whether no other run of the key has warned of this subject, or is about to. Without an answer it reports
// true, since one warning too many is better than none.
func (r *Run) FirstToWarn(subject string) bool { return r.firstToWarnOn(r.Spec.Key, subject) }

func (r *Run) firstToWarnOn(key, subject string) bool {
	first, err := queryAfterRun(r, func(ctx context.Context) (bool, error) {
		return r.Store.FirstToWarn(ctx, key, subject, r.Request.Owner)
	})
	return first || err != nil
}

// queryAfterRun sends a request at the end of a run. Neither a silent store nor a shutdown has to wait long for it.
func queryAfterRun[T any](r *Run, ask func(context.Context) (T, error)) (answer T, _ error) {
	err := r.shutdown.Hurry(func(ctx context.Context) (err error) {
		answer, err = holder.Call(ctx, r.Spec.Timeout(), ask)
		return err
	})
	return answer, err
}
