package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// LostIn reports whether the store has lost lease s, for example in a failover. It compares d, the key's current
// document, with an earlier read in which s was live. born is the value of Document.Born in that earlier read.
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

// KnownTo checks for a lost write by comparing s, a lease from an earlier read, with the key's current document d. It
// returns true if d shows that the lease has ended, or has a renewal at least as recent as that of s. Otherwise the store may
// have lost a write.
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

// RememberedError handles data loss in the store: a run saw lease s in an earlier read, but s has since vanished. The
// holder may still be running the job, so the returned error reports the key as held and makes the run wait. `left` is
// the maximum time until s expires.
func (l *Slot) RememberedError(r backends.Request, left time.Duration, at Moment) *backends.HeldError {
	no := l.heldError(r.Key, backends.Remembered, at.Now.Add(left), at)
	no.Left = left
	no.SameRun = r.RunID != "" && r.RunID == l.RunID

	return refusal.With(no, refusal.Cause{Kind: refusal.Remembered})
}

// renewalTime returns the timestamp for a renewal of s, which never decreases even if the store's clock is set back. A
// waiting run that saw the timestamp decrease would conclude that the store had lost writes, and wait for a full TTL.
func (l *Slot) renewalTime(at Moment) time.Time {
	if l.Renewed.After(at.Now) {
		return l.Renewed.Add(time.Microsecond)
	}
	return at.Now
}
