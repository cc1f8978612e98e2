package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
)

// LostIn reports whether the store has lost lease l, for example in a failover. d is the key's current document. l and
// born (Document.Born) come from an earlier read, in which the lease was live.
//
// A lease can also vanish normally, when it is released unused or its record is archived. LostIn therefore requires
// proof of data loss: a renewal was undone, the fencing token decreased, or the document was recreated.
func (l *Slot) LostIn(d *Document, born int64) bool {
	if l.KnownTo(d) {
		return false
	}

	renewalUndone := l.copyIn(d) != nil
	tokenFell := d.Token < l.Token
	bornAgain := d.Born != 0 && d.Born != born
	return renewalUndone || tokenFell || bornAgain
}

// KnownTo reports whether the key's document d is consistent with lease l, which was seen in an earlier read. Either d
// shows that the lease has ended, or d has the same or a later renewal. Otherwise the store may have lost a write.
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

// RememberedError returns the error that makes request r wait for lease l after the store has lost that lease. The
// requesting run saw l in an earlier read, and must assume that its holder is still running the job. left is the
// longest time for which l can remain valid.
func (l *Slot) RememberedError(r backends.Request, left time.Duration, at Moment) *backends.HeldError {
	no := l.heldError(r.Key, backends.Remembered, at.Now.Add(left), at)
	no.Left = left
	no.SameRun = r.RunID != "" && r.RunID == l.RunID

	return cause.With(no, cause.Cause{Kind: cause.Remembered})
}

// renewalTime returns the timestamp for a renewal of l. The timestamp never goes backwards, even if the store's clock
// does, because waiting runs would take an earlier timestamp as evidence of data loss and wait for a full TTL.
func (l *Slot) renewalTime(at Moment) time.Time {
	if l.Renewed.After(at.Now) {
		return l.Renewed.Add(time.Microsecond)
	}
	return at.Now
}
