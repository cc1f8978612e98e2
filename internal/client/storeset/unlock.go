package storeset

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// UnlockRequest says which leases to break.
type UnlockRequest struct {
	Key    string
	Token  int64 // the fencing token of the run to unlock, or 0 for all holders of the key
	Reason string

	// Broken, if not nil, is called before the wait with one lease for each run that was unlocked.
	Broken func([]core.Unlocked)
}

// unlockedRun tracks one run whose leases are being broken.
type unlockedRun struct {
	delayed runLeases     // the leases whose slots stay blocked while the job stops
	delay   time.Duration // the longest delay of those slots
}

// Unlock forcibly releases a run's leases in every available store. If the run's job may be running,
// Unlock notifies the holder, and returns once the job has ended or has had time to end. The key
// stays blocked until then, even if Unlock is interrupted.
//
// Unlock returns the runs that did not report their job's end in that time. If no run matches, it
// returns ErrNotHeld.
func (s *Set) Unlock(ctx context.Context, r UnlockRequest) (unconfirmed []backends.State, _ error) {
	v := s.Visit(Backend)

	var broken []core.Unlocked
	var stopping []unlockedRun
	for _, h := range v.holders(ctx, r.Key, r.Token) {
		var run unlockedRun
		ended := v.breakLeases(ctx, h, r.Reason, &run)
		if len(ended) == 0 {
			continue
		}

		// Notify the holder last, or it could release a lease that has not been broken yet, and
		// record another outcome.
		v.breakAdditional(ctx, ended[0].State, r.Reason, &run)
		if v.askToStop(ctx, run.delayed, reason.Unlock(r.Reason)) || (run.delay > 0 && v.Err() == nil) {
			stopping = append(stopping, run)
		}

		v.recordUnlock(ctx, ended, r.Reason)
		broken = append(broken, core.Unlocked{State: ended[0].State, Delay: run.delay})
	}

	if len(broken) == 0 && v.Err() == nil {
		return nil, backends.ErrNotHeld
	}
	if len(broken) > 0 && r.Broken != nil {
		r.Broken(broken)
	}

	unconfirmed = v.awaitUnlocked(ctx, stopping, r.Reason)
	return unconfirmed, v.Err()
}

// breakLeases breaks the leases h of run, and returns those that it broke. It visits the stores in
// reverse order, so that the next holder of the first store's lease finds the others free.
func (v *Visit) breakLeases(ctx context.Context, h runLeases, why string, run *unlockedRun) (ended runLeases) {
	var delayed runLeases
	for _, l := range slices.Backward(h) {
		v.Ask(l.member, func(b core.Backend) error {
			return v.set.request(ctx, func(ctx context.Context) error {
				unlocked, err := b.Unlock(ctx, l.Key, l.Token, why)
				if err == nil {
					ended = slices.Insert(ended, 0, lease{unlocked.State, l.member})
				}
				if err == nil && unlocked.Delay > 0 {
					delayed, run.delay = slices.Insert(delayed, 0, l), max(run.delay, unlocked.Delay)
				}
				return answered(err)
			})
		})
	}

	run.delayed = append(run.delayed, delayed...)
	return ended
}

// breakAdditional forcibly releases the additional keys that the holder of main has locked with
// --with. If the run's host is dead, those keys would otherwise stay held until their leases expire.
func (v *Visit) breakAdditional(ctx context.Context, main backends.State, why string, run *unlockedRun) {
	for _, key := range main.With {
		for _, h := range v.holders(ctx, key, 0) {
			if h[0].Owner == holder.AdditionalOwner(main.Owner, key) {
				v.breakLeases(ctx, h, why, run)
			}
		}
	}
}

// awaitUnlocked frees each run's slots when its job has ended or its delay is over, and returns the
// runs whose delay ran out. A holder frees its own slots, but may not have reached every store yet.
func (v *Visit) awaitUnlocked(ctx context.Context, runs []unlockedRun, why string) (unconfirmed []backends.State) {
	began := time.Now()

	for delays := pollDelays(); len(runs) > 0 && retry.Sleep(ctx, delays.Next()); {
		runs = slices.DeleteFunc(runs, func(run unlockedRun) bool {
			ended := v.hasReported(ctx, run.delayed)
			if !ended && time.Since(began) < run.delay {
				return false
			}
			if !ended {
				unconfirmed = append(unconfirmed, run.delayed[0].State)
			}

			v.endDelays(ctx, run.delayed, why)
			return true
		})
	}
	return unconfirmed
}

// hasReported reports whether the holder of h has recorded its job's end. Only the holder knows the
// job's duration.
func (v *Visit) hasReported(ctx context.Context, h runLeases) bool {
	b, err := h[0].member.Open()
	if err != nil {
		return false
	}

	rec, _ := v.set.recordOf(ctx, b, h[0]) // on error, the next poll retries
	return rec != nil && rec.Duration != nil
}

// endDelays frees the slots of the leases h. Their tokens ensure that no later lease is affected.
func (v *Visit) endDelays(ctx context.Context, h runLeases, why string) {
	for _, l := range slices.Backward(h) {
		v.Ask(l.member, func(b core.Backend) error {
			return v.set.retry(ctx, func(ctx context.Context) error {
				_, err := b.Break(ctx, l.Key, l.Token, why)
				return answered(err)
			})
		})
	}
}

// recordUnlock records a forced unlock in the optional store that keeps a copy of the job's history
// (--record). It does so on behalf of the unlocked run, which would normally write its own result
// there but may be dead.
func (v *Visit) recordUnlock(ctx context.Context, ended runLeases, reason string) {
	l := ended[0]
	if l.Ended || l.Job != "" || slices.ContainsFunc(ended, func(l lease) bool { return l.member.Is(Record) }) {
		return
	}

	rec := backends.Record{
		Key: l.Key, RunID: l.RunID, Schedule: l.Schedule, Zone: l.Zone, Attempt: l.Attempt,
		Owner: l.Owner, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Slot: l.Slot,
		Outcome: backends.Unlocked, Reason: reason, StartedAt: *l.AcquiredAt, Backend: l.member.Name(),
	}
	v.Each(Record, func(_ *Member, b core.Backend) error {
		return v.set.request(ctx, func(ctx context.Context) error { return b.Record(ctx, rec) })
	})
}
