package run

import (
	"context"
	"errors"
	"sync"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/full"
)

// release tells the stores how the job has ended, and so frees the lease. The ending changes if an operator has broken it.
func (r *Run) release(e Ending) Ending {
	if r.Lease == nil || e.Job.Survivors || r.Lease.Panicked() {
		return e
	}
	if e.Outcome == backends.Succeeded && r.wasFailed != nil {
		r.wasFailed() // it has returned long ago, unless the job was very short
	}

	e.ReleaseErr = r.shutdown.Hurry(func(ctx context.Context) error {
		r.Lease.OnLateReport = r.onLateReport(ctx, e)

		at, err := r.Lease.Release(ctx, r.endOf(e))
		if err == nil {
			e.ReleasedAt = at
		}
		return err
	})

	broken, isBroken := errors.AsType[*full.BrokenError](e.ReleaseErr)
	endedByItself := e.Outcome == backends.Succeeded || e.Outcome == backends.Failed

	switch {
	case isBroken && e.Job.Tries > 0:
		e = r.unlocked(e, broken)
	case endedByItself && r.Lease.Vanished() && r.Lease.State() != holder.Lost:
		e = r.withoutLease(e)
	}

	if !e.ReleasedAt.IsZero() {
		r.shareTicks()
	}

	return e
}

// onLateReport returns what to do while the store does not take the end of the job. That may last for hours, so nothing else
// waits for it. The observers hear of the outcome at once. And the record store gets its copy, because its done-mark keeps
// other hosts from repeating the job too.
func (r *Run) onLateReport(ctx context.Context, e Ending) func(error, bool) {
	passOn := sync.OnceFunc(func() {
		r.emitOutcome(e)
		if r.copiesRecord(e) {
			_ = r.Stores.Copy(ctx, r.Record(e)) // it is copied again in the end
		}
	})

	return func(err error, expired bool) {
		passOn()
		r.Listener.Reporting(err, expired)
	}
}

// shareTicks lets the job's stores tell each other which ticks have run. If that fails, the next run does it.
func (r *Run) shareTicks() {
	if r.Spec.Schedule == "" || r.Outage != nil || r.Behind() {
		return
	}

	if err := r.shutdown.Hurry(func(ctx context.Context) error { return r.Stores.ShareTicks(ctx, r.Spec.Key) }); err != nil {
		r.Listener.Missed(ShareTicks, err)
	}
}
