package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
)

// LostIn reports whether a store has lost this lease, which was alive in an earlier document born at that revision.
//
// A lease that is gone without a record proves nothing: it may have been given back unused, or its record may have moved
// to a page. But the last token never falls, a renewal is never undone, and a document is born only once.
func (l *Slot) LostIn(d *Document, born int64) bool {
	if l.KnownTo(d) {
		return false
	}

	renewalUndone := l.copyIn(d) != nil
	tokenFell := d.Token < l.Token
	bornAgain := d.Born != 0 && d.Born != born
	return renewalUndone || tokenFell || bornAgain
}

// KnownTo reports whether a later document knows at least as much of the lease.
func (l *Slot) KnownTo(d *Document) bool {
	if later := l.copyIn(d); later != nil {
		ended := later.Recorded && (later.Job == "" || later.Released)
		return ended || !later.Renewed.Before(l.Renewed) || !later.Expires.Before(l.Expires)
	}
	return d.Log.Find(l.Token) != nil
}

func (l *Slot) copyIn(d *Document) *Slot {
	return d.FindSlot(func(other *Slot) bool { return other.Token == l.Token })
}

// RememberedError is the refusal of r by a lease that the store no longer shows, and that may last for so long.
func (l *Slot) RememberedError(r backends.Request, left time.Duration, at Moment) *backends.HeldError {
	no := l.heldError(r.Key, backends.Remembered, at.Now.Add(left), at)
	no.Left = left
	no.SameRun = r.RunID != "" && r.RunID == l.RunID

	return cause.With(no, cause.Cause{Kind: cause.Remembered})
}

// renewalTime dates a renewal, never before the last one. The store's clock may be uncertain, or set back. A waiter would
// take the earlier time for a renewal that was undone, and wait for a whole TTL.
func (l *Slot) renewalTime(at Moment) time.Time {
	if l.Renewed.After(at.Now) {
		return l.Renewed.Add(time.Microsecond)
	}
	return at.Now
}
