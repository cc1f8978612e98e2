package legacy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// An embedded (SQLite) store remains usable while jobs and scripts of version 0.1.0 still hold keys
// in it. Each of their leases is mirrored by a copy (a state.Slot) in the key's document, so that
// the current version's unlock, renew and release commands can operate on the lease.

// mergeLease copies a lease granted by lockrun 0.1.0 into d, so that waiting runs and reports see
// it. The lease is copied only if it still blocks the key, which means that it is live or within
// its minimum hold time.
func mergeLease(d *state.Document, old layout0.Lease, at state.Moment) {
	owner := fmt.Sprint(state.OldOwner, old.Token)
	have := d.FindSlot(func(l *state.Slot) bool { return l.Owner == owner })
	if have != nil && old.Live { // either version may have renewed the lease, so keep the later expiry
		have.Expires, have.For = schedule.Latest(have.Expires, old.Expires), max(have.For, old.Expires.Sub(old.At))
	}

	occupied := old.Live || at.Now.Before(old.Hold)
	if have != nil || !occupied {
		return
	}

	l := state.Slot{
		N: old.Slot, Owner: owner, Token: old.Token, Attempt: old.Attempt, RunID: old.RunID,
		Holder: old.Holder, Host: old.Host, PID: old.PID, At: old.At, Renewed: old.At, Expires: old.Expires,
		For: old.Expires.Sub(old.At), Hold: old.Hold, Released: !old.Live, Recorded: !old.Live,
	}
	if old.Live {
		l.Limit, l.Attachable, l.TTL = 1, old.Attachable, old.TTL
	}
	for d.FindSlot(func(other *state.Slot) bool { return other.N == l.N }) != nil {
		l.N++
	}

	d.Slots = append(d.Slots, l)
	slices.SortFunc(d.Slots, func(a, b state.Slot) int { return a.N - b.N })
}

// mirrorsOldLease reports whether l is merely the copy that the migration made of a version 0.1.0
// lease. Once the current version of lockrun has renewed the copy, it counts as a lease in its own
// right and the result is false.
func mirrorsOldLease(l *state.Slot) bool {
	return strings.HasPrefix(l.Owner, state.OldOwner) && !l.Released && l.Renewed.Equal(l.At)
}

// settle brings the version 0.1.0 leases in k up to date. The migration copies each of them into
// the key's new document, where the lease may since have been renewed, released or forcibly
// unlocked.
func (m *migration) settle(ctx context.Context, source layout0.Embedded, k *layout0.Key) error {
	open := func(l layout0.Lease) bool { return l.Live || !l.Recorded }
	if !slices.ContainsFunc(k.Leases, open) {
		return nil
	}

	d, err := m.merger(*k).current(ctx)
	if err != nil {
		return err
	}

	for i := range k.Leases {
		old := &k.Leases[i]
		renewed := func(l *state.Slot) bool { return l.Token == old.Token && !mirrorsOldLease(l) }
		ended := func(r backends.Record) bool { return r.Token == old.Token && r.Outcome != backends.Crashed }

		switch {
		case !open(*old):
		case d.Log.Newest(ended) != nil:
			if err := source.End(ctx, k.Name, old.Token); err != nil {
				return err
			}
			*old = layout0.Lease{Token: old.Token, Recorded: true}
		case d.FindSlot(renewed) != nil:
			old.Recorded = true // the run will be recorded when its slot is released or taken over
		}
	}
	return nil
}
