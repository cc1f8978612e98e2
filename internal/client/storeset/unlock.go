package storeset

import (
	"context"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
)

// Unlock forcibly releases a run's leases in every available store. token is the run's fencing
// token, or 0 to unlock all holders of key.
//
// Unlock returns one lease for each run that it unlocked, even if it also returns an error because
// a required store is unavailable. If no run matches, it returns ErrNotHeld.
func (s *Set) Unlock(ctx context.Context, key string, token int64, reason string) (broken []backends.State, _ error) {
	v := s.Visit(Backend)

	for _, h := range v.holders(ctx, key, token) {
		ended := v.breakLeases(ctx, h, reason)
		if len(ended) > 0 {
			broken = append(broken, ended[0].State)
			v.recordUnlock(ctx, ended, reason)
			v.breakAdditional(ctx, ended[0].State, reason)
		}
	}

	if len(broken) == 0 && v.Err() == nil {
		return nil, backends.ErrNotHeld
	}
	return broken, v.Err()
}

// breakLeases breaks a run's leases, and returns those that it broke. It visits the stores in
// reverse order, so that the next holder of the first store's lease finds the others free.
func (v *Visit) breakLeases(ctx context.Context, h runLeases, reason string) (ended runLeases) {
	for _, l := range slices.Backward(h) {
		v.Ask(l.member, func(b core.Backend) error {
			return v.set.request(ctx, func(ctx context.Context) error {
				states, err := b.Break(ctx, l.Key, l.Token, reason)
				if err == nil {
					ended = slices.Insert(ended, 0, lease{states[0], l.member})
				}
				return answered(err)
			})
		})
	}

	return ended
}

// breakAdditional forcibly releases the additional keys that a run has locked with --with. If the
// run's host is dead, those keys would otherwise stay held until their leases expire.
func (v *Visit) breakAdditional(ctx context.Context, run backends.State, reason string) {
	for _, key := range run.With {
		for _, h := range v.holders(ctx, key, 0) {
			if h[0].Owner == holder.AdditionalOwner(run.Owner, key) {
				v.breakLeases(ctx, h, reason)
			}
		}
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
