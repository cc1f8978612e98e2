package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// LostIn reports whether the store has lost lease s, for example in a failover. It compares d, the
// key's current document, with an earlier read in which s was live. born is the value of
// Document.Born in that earlier read.
//
// A lease can also vanish normally, when it is released unused or its record is archived. LostIn
// therefore requires proof of data loss: a renewal was undone, the fencing token decreased, or the
// document was recreated.
func (s *Slot) LostIn(d *Document, born int64) bool {
	if s.KnownTo(d) {
		return false
	}

	renewalUndone := s.copyIn(d) != nil
	tokenFell := d.Token < s.Token
	bornAgain := d.Born != 0 && d.Born != born
	return renewalUndone || tokenFell || bornAgain
}

// KnownTo checks for a lost write by comparing s, a lease from an earlier read, with the key's
// current document d. It returns true if d shows that the lease has ended, or has a renewal at
// least as recent as that of s. Otherwise the store may have lost a write.
func (s *Slot) KnownTo(d *Document) bool {
	if later := s.copyIn(d); later != nil {
		ended := later.Recorded && (later.Job == "" || later.Released)
		return ended || !later.Renewed.Before(s.Renewed) || !later.Expires.Before(s.Expires)
	}
	return d.Log.Find(s.Token) != nil
}

func (s *Slot) copyIn(d *Document) *Slot {
	return d.FindSlot(func(other *Slot) bool { return other.Token == s.Token })
}

// RememberedError handles data loss in the store: a run saw lease s in an earlier read, but s has
// since vanished. The holder may still be running the job, so the returned error reports the key as
// held and makes the run wait. `left` is the maximum time until s expires.
func (s *Slot) RememberedError(r backends.Request, left time.Duration, at Moment) *backends.HeldError {
	held := s.heldError(r.Key, backends.Remembered, at.Now.Add(left), at)
	held.Left = left
	held.SameRun = r.RunID != "" && r.RunID == s.RunID

	held.Cause = refusal.Cause{Kind: refusal.Remembered}
	return held
}

// RestoreLastAttempt records a crash if one of the leases in lost was the last attempt that r's
// --attempts permits, and reports whether it did. lost holds leases that r saw before the store
// lost them, and that have since expired. The stored crash also stops hosts that never saw the
// lease.
func (d *Document) RestoreLastAttempt(lost []Slot, r backends.Request, k backends.Keep, at Moment) bool {
	if r.Attempts == 0 || r.Rerun || r.RunID == "" || r.Job != "" {
		return false
	}

	runState := d.Runs[r.RunID]
	i := slices.IndexFunc(lost, func(l Slot) bool {
		isLast := l.RunID == r.RunID && l.Job == "" && l.Attempt >= r.Attempts
		return isLast && runState.Attempts < l.Attempt && !l.KnownTo(d)
	})
	startedAgain := d.FindSlot(func(l *Slot) bool { return l.RunID == r.RunID && l.Live(at) }) != nil
	if i < 0 || startedAgain || !runState.Done.IsZero() || d.mustIgnoreCrashes(r, at) {
		return false
	}

	l := lost[i]
	l.MaxAttempts = r.Attempts // the holder may have had no limit

	d.Token = max(d.Token, l.Token)
	d.countAttempts(l.RunID, l.Attempt-runState.Attempts, time.Time{}, at)
	d.noteSchedule(l.RunID, l.Schedule, l.Zone)
	d.enterFinalAttempt(&l)
	d.Log.add(l.CrashRecord(d.Key, at), d.AdoptRetention(k, at), at)
	d.addPendingCrash(l.Token)

	// The store may have lost a success too, so this crash must not pause the job's other runs.
	d.Log.discount(l.Token)

	d.Did = "found crashed by " + r.Holder
	return true
}

// Occupants describes the slots that runs other than owner occupy, either with a live lease or with
// the minimum hold or lock delay of a lease that has ended. The Left of a live lease is how long it
// can occupy its slot after an outage begins, given that it may be confirmed or renewed until then.
func (d *Document) Occupants(owner string, at Moment) (live, holds []*backends.HeldError) {
	for _, s := range d.Slots {
		if s.Owner == owner || !s.occupied(at) {
			continue
		}

		held := s.heldError(d.Key, s.reason(at), s.until(at), at)
		held.Cause = s.cause(at)
		if !s.Live(at) {
			holds = append(holds, held)
			continue
		}

		held.Left = max(held.Left, s.For, s.LockDelay)
		if s.Provisional {
			held.Left = max(held.Left, s.TTL)
		}
		live = append(live, held)
	}
	return live, holds
}

// renewalTime returns the timestamp for a renewal of s, which never decreases even if the store's
// clock is set back. A waiting run that saw the timestamp decrease would conclude that the store
// had lost writes, and wait for a full TTL.
func (s *Slot) renewalTime(at Moment) time.Time {
	if s.Renewed.After(at.Now) {
		return s.Renewed.Add(time.Microsecond)
	}
	return at.Now
}
