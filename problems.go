package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/reason"
	"github.com/lockrun/lockrun/internal/report/show"
)

// This file tells of a job's trouble beyond a single run: another run's crash, a recovery, and a pause by --pause-after.

// crashListener returns the hook that hears of the crashes which this run finds. Each store of a job has its own record
// of a crash, so only those of the main store count. A crash on a further key is that of another job.
func (r *runner) crashListener() func(backends.Record) {
	report, key := r.observers.CrashReporter(), r.req.Key

	return func(crash backends.Record) {
		if crash.Key == key && crash.Backend == r.set.Main().Name() {
			r.foundCrash.Store(true)
			report(crash)
		}
	}
}

// lookAtHealth reads, while the job starts, whether it counts as failed, if a hook wants to hear of a recovery. The release
// may drop the record that says so. The caller therefore calls wasFailed before it releases a success.
func (c *contender) lookAtHealth() {
	if c.lease == nil || len(c.cfg.Hooks[config.EventRecovered]) == 0 {
		return
	}

	limit := min(cmp.Or(c.cfg.BackendTimeout, backends.DefaultTimeout), c.lease.TTL/8)
	c.wasFailed = sync.OnceValue(func() bool {
		key, err := holder.Call(context.Background(), limit, c.readKey)
		return err == nil && health.FailedUntilNow(key)
	})

	go c.wasFailed()
}

func (c *contender) readKey(ctx context.Context) (*backends.Entry, error) {
	entries, err := survey.Collect(c.store.Survey(ctx, backends.Selection{Keys: []string{c.req.Key}}))
	if err != nil {
		return nil, err
	}
	return entries[0], nil
}

// recovered reports whether a success has ended a problem, if a hook wants to know. The success of a backfill need not.
func (c *contender) recovered(e ending) bool {
	if e.Outcome != backends.Succeeded || c.wasFailed == nil {
		return false
	}
	if !c.wasFailed() && !c.followsBadRun() {
		return false
	}

	key, err := askAfterwards(c, c.readKey)
	return err != nil || health.Judge(key).Health != health.Failed // if in doubt, an alert must not stay open
}

// followsBadRun reports whether a run has gone wrong since the last success. A run that somebody stopped has not. But it
// makes the job healthy without closing the alert of a failure before it.
func (c *contender) followsBadRun() bool {
	if c.lease.Failures == 0 {
		return false
	}

	runs := slices.DeleteFunc(slices.Clone(backends.Outcomes), backends.Outcome.Refusal)
	q := backends.Query{Key: c.req.Key, Outcomes: runs, Limit: c.lease.Failures + 1}

	records, err := askAfterwards(c, func(ctx context.Context) ([]backends.Record, error) { return c.store.History(ctx, q) })
	if err != nil || len(records) < q.Limit { // most runs without success are problems, and an alert must not stay open
		return true
	}
	return slices.ContainsFunc(records, func(r backends.Record) bool { return r.Outcome.Bad() })
}

// warnIfPausedItself says once that --pause-after has paused the key: in the run that has failed, or has found the crash.
// The runs that are skipped afterwards are silent.
func (r *runner) warnIfPausedItself(e ending) {
	why := ""

	switch held, isHeld := errors.AsType[*backends.HeldError](r.refusal); {
	case isHeld && held.Paused && held.Holder == reason.PauseAfter && r.foundCrash.Load():
		why = held.Reason
	case r.cfg.PauseAfter > 0 && e.Outcome.Bad() && !e.releasedAt.IsZero():
		key, err := askAfterwards(r.contender, r.readKey)
		if err == nil && health.Judge(key).PausedItself {
			why = health.PauseOf(key).Reason
		}
	}

	if why != "" {
		r.ui.Alarm("%q is paused now, because %s (--pause-after); to let it run again: %s",
			r.req.Key, why, show.AdviserFor(r.cfg).Resume(r.req.Key))
	}
}

// askAfterwards sends a request at the end of a run. Neither a silent store nor a shutdown has to wait long for it.
func askAfterwards[T any](c *contender, ask func(context.Context) (T, error)) (answer T, _ error) {
	err := c.signals.withShutdownGrace(func(ctx context.Context) (err error) {
		answer, err = holder.Call(ctx, c.cfg.BackendTimeout, ask)
		return err
	})
	return answer, err
}
