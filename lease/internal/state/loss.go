package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
)

// LostIn reports whether the store has lost lease l, for example in a failover. l was live in an earlier read of the
// key's document, born is Document.Born from that read, and d is the current document.
//
// The absence of l from d proves nothing, because l may have been released unused or its record may have been archived.
// LostIn instead looks for changes that only data loss can cause: a renewal was undone, the fencing token decreased, or
// the document's creation revision (Born) changed.
func (l *Slot) LostIn(d *Document, born int64) bool {
	if l.KnownTo(d) {
		return false
	}

	renewalUndone := l.copyIn(d) != nil
	tokenFell := d.Token < l.Token
	bornAgain := d.Born != 0 && d.Born != born
	return renewalUndone || tokenFell || bornAgain
}

// KnownTo reports whether d's information about the lease is at least as recent as l.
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

// RememberedError returns the error that refuses request r because of lease l. The store has lost l, but its holder may
// still be running the job. left is the lease's maximum remaining time.
func (l *Slot) RememberedError(r backends.Request, left time.Duration, at Moment) *backends.HeldError {
	no := l.heldError(r.Key, backends.Remembered, at.Now.Add(left), at)
	no.Left = left
	no.SameRun = r.RunID != "" && r.RunID == l.RunID

	return cause.With(no, cause.Cause{Kind: cause.Remembered})
}

// renewalTime returns the timestamp for a renewal. It never precedes the previous renewal, even if the store's clock is
// imprecise or was set back, because waiters would interpret that as data loss and wait for a full TTL.
func (l *Slot) renewalTime(at Moment) time.Time {
	if l.Renewed.After(at.Now) {
		return l.Renewed.Add(time.Microsecond)
	}
	return at.Now
}
