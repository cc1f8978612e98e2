package run

import (
	"context"
	"errors"
	"sync"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// release records the job's result in the stores and releases the lease. It returns e, updated if
// the lease turns out to have been lost or broken by an operator, or the run had a duplicate.
func (r *Run) release(e Ending) Ending {
	if r.Lease == nil || e.Job.Survivors || r.Lease.Panicked() {
		return e
	}
	if e.Outcome == backends.Succeeded && r.wasFailed != nil {
		r.wasFailed() // wait for the health check, which is still running only if the job was very short
	}

	e.ReleaseErr = r.shutdown.Hurry(func(ctx context.Context) error {
		r.Lease.OnLateReport = r.onLateReport(ctx, e)

		at, err := r.Lease.Release(ctx, r.endOf(e))
		if err == nil {
			e.ReleasedAt = at
		}
		return err
	})

	broken, isBroken := errors.AsType[*core.BrokenError](e.ReleaseErr)
	endedByItself := e.Outcome == backends.Succeeded || e.Outcome == backends.Failed

	switch {
	case isBroken && e.Job.Tries > 0:
		e = r.unlocked(e, broken)
	case r.Lease.Duplicated():
		e = r.withDuplicate(e)
	case endedByItself && r.Lease.Vanished() && r.Lease.State() != holder.Lost:
		e = r.withoutLease(e)
	}

	if !e.ReleasedAt.IsZero() {
		r.shareTicks()
	}

	return e
}

// Unreleased returns what another process needs to repeat the run's release, if a store has not
// answered it. A lease that the run has kept on purpose is never pending.
func (r *Run) Unreleased() (_ storeset.Unreleased, pending bool) {
	if r.Lease == nil {
		return storeset.Unreleased{}, false
	}

	p := r.Lease.Pending()
	if p == nil {
		return storeset.Unreleased{}, false
	}
	return storeset.Unreleased{PendingRelease: *p, Key: r.Spec.Key, Owner: r.Request.Owner, With: holder.Names(r.Spec.With), Outage: r.Outage != nil}, true
}

// onLateReport returns a callback that runs each time writing the job's result to the store fails
// and must be retried. The callback passes the error to r.Listener.
//
// Normally the outcome is sent to the observer and copied to the --record store only after the
// write. Because the retries can last for hours, the callback does both at the first failure. A
// success in the --record store prevents other hosts from repeating the job.
func (r *Run) onLateReport(ctx context.Context, e Ending) func(error, bool) {
	passOn := sync.OnceFunc(func() {
		r.emitOutcome(r.withPossiblePause(e))
		if r.copiesRecord(e) {
			_ = r.Stores.Copy(ctx, r.Record(e)) // ignore the error: conclude copies the record again
		}
	})

	return func(err error, expired bool) {
		passOn()
		r.Listener.Reporting(err, expired)
	}
}

// shareTicks copies the list of finished ticks between the job's stores. While a job is being moved
// to a new store, some hosts record their ticks only in the old store, and --catch-up could
// otherwise run those ticks again later. If copying fails, the next run tries again.
func (r *Run) shareTicks() {
	if r.Spec.Schedule == "" || r.Outage != nil || r.Behind() {
		return
	}

	if err := r.shutdown.Hurry(func(ctx context.Context) error { return r.Stores.ShareTicks(ctx, r.Spec.Key) }); err != nil {
		r.Listener.Missed(ShareTicks, err)
	}
}
