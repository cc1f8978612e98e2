package legacy

import (
	"fmt"
	"slices"

	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// An embedded (SQLite) store remains usable while jobs and scripts of version 0.1.0 still hold keys
// in it. Each of their leases is mirrored by a copy (a state.Slot) in the key's document, which
// each pass of the migration replaces.

// mergeLease copies a lease granted by lockrun 0.1.0 into d, so that waiting runs and reports see
// it. The lease is copied only if it still blocks the key, which means that it is live or within
// its minimum hold time.
func mergeLease(d *state.Document, old layout0.Lease, at state.Moment) {
	owner := fmt.Sprint(state.OldOwner, old.Token)
	occupied := old.Live || at.Now.Before(old.Hold)
	if !occupied || d.FindSlot(func(l *state.Slot) bool { return l.Owner == owner }) != nil {
		return
	}

	l := state.Slot{
		N: old.Slot, Owner: owner, Token: old.Token, Attempt: old.Attempt, RunID: old.RunID,
		Holder: old.Holder, Host: old.Host, PID: old.PID, At: old.At, Renewed: old.At, Expires: old.Expires,
		For: old.Expires.Sub(old.At), Hold: old.Hold, Released: !old.Live, Recorded: !old.Live,
	}
	if old.Live {
		l.Limit, l.TTL = 1, old.TTL
	}
	for d.FindSlot(func(other *state.Slot) bool { return other.N == l.N }) != nil {
		l.N++
	}

	d.Slots = append(d.Slots, l)
	slices.SortFunc(d.Slots, func(a, b state.Slot) int { return a.N - b.N })
}
