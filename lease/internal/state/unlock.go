package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// The job of an unlocked lease may still be running, so its slot stays occupied for an unlock
// delay. The delay is stored as a released lease with a lock delay. Unlike a minimum hold, a lock
// delay also keeps the run id out of the key's other slots.

// unlockMargin is the part of an unlock delay that allows for sending the stop request, and for
// killed processes to exit.
const unlockMargin = 5 * time.Second

// SetGrace stores the holder's grace period, unless it is the default.
func (s *Slot) SetGrace(grace time.Duration) {
	if s.Stoppable && grace != core.DefaultGrace(s.TTL) {
		s.Grace = grace
	}
}

// IsUnlockDelay reports whether s is what remains of an unlocked lease. Only such a slot expires at
// the end of its hold.
func (s *Slot) IsUnlockDelay() bool { return s.Released && s.LockDelay > 0 && s.Expires.Equal(s.Hold) }

// UnlockWithDelay is like Unlock for one lease. If the lease's job may be running, it also keeps the
// slot occupied for the returned delay. notice is how long the holder can take to find a stop
// request.
//
// Unlocking a slot again restarts its delay, because the first unlock may have been interrupted
// before it sent the stop request.
func (d *Document) UnlockWithDelay(token int64, by string, notice time.Duration, k backends.Keep, at Moment) (core.Unlocked, error) {
	found := d.FindSlot(func(l *Slot) bool { return l.Token == token })
	if found == nil {
		return core.Unlocked{}, backends.ErrNotHeld
	}

	l := *found
	broken, err := d.Unlock(token, by, k, at)
	if err != nil {
		return core.Unlocked{}, err
	}

	holderIsAlive := l.Live(at) && l.Stoppable && !l.Attachable && !l.Provisional && !l.overdue(at)
	if !holderIsAlive && !l.IsUnlockDelay() {
		return core.Unlocked{State: broken[0]}, nil
	}

	l.Released, l.Recorded, l.Hold, l.HoldAtLeast = true, true, time.Time{}, 0
	l.LockDelay = notice + cmp.Or(l.Grace, core.DefaultGrace(l.TTL)) + unlockMargin
	l.startLockDelay(0, at)
	l.Expires, l.For = l.Hold, l.Hold.Sub(at.Now)
	d.insert(l)

	return core.Unlocked{State: broken[0], Delay: l.LockDelay}, nil
}

// EndUnlockDelay frees any slot that owner's unlocked lease still occupies, and reports whether
// there was one. Call it only if owner's job is not running.
func (d *Document) EndUnlockDelay(owner string) bool {
	l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && l.IsUnlockDelay() })
	if l != nil {
		d.free(l.N)
	}
	return l != nil
}

// lossOf returns the error for renewing a lease that is gone. It is a *core.BrokenError if the
// document shows that an operator has unlocked the lease, because a holder ends its workers only
// then, and the stop request may arrive much later or not at all.
func (d *Document) lossOf(token int64) error {
	rec := d.Log.Find(token)
	recorded := rec != nil && rec.Outcome == backends.Unlocked
	delayed := d.FindSlot(func(l *Slot) bool { return l.Token == token && l.IsUnlockDelay() }) != nil

	if recorded || delayed || slices.Contains(d.Broken, token) {
		return &core.BrokenError{}
	}
	return backends.ErrLost
}
