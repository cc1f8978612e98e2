package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// Just after an outage, the store's contents may be out of date: a job may have finished without
// its host having reported the result, and waiters may not have restored their queue entries. A run
// that has only recently reached the store therefore sets backends.Caution in its request, and the
// rules in this file delay it for a settling period of a few seconds.

// cautionRefusal returns a refusal if r must wait even though the key is free, and nil otherwise.
// After a store outage, r waits briefly so that other hosts can report their results and rejoin the
// queue.
func (d *Document) cautionRefusal(r backends.Request, at Moment) error {
	if err := d.unreportedRefusal(r, at); err != nil || !r.Caution.Unordered {
		return err
	}
	return d.settlingRefusal(backends.HeldError{Holder: "the queue", Since: at.Now, Reason: reason.Unordered}, at)
}

// unreportedRefusal refuses r temporarily if the previous attempt has no recorded result and an
// outage may have delayed that result. This gives the attempt's host time to report it. It returns
// nil if r need not wait.
func (d *Document) unreportedRefusal(r backends.Request, at Moment) error {
	if !r.Caution.Unreported {
		return nil
	}

	last := d.UnreportedAttempt(r, at)
	if last == nil {
		return nil
	}
	return d.settlingRefusal(backends.HeldError{Holder: last.Holder, Host: last.Host, PID: last.PID, Token: last.Token,
		Since: last.StartedAt, Reason: reason.Unreported, SameRun: true}, at)
}

func (d *Document) settlingRefusal(held backends.HeldError, at Moment) error {
	held.Key, held.Transient = d.Key, true
	held.Left, held.Until = time.Second, at.Now.Add(time.Second)

	held.Cause = refusal.Cause{Kind: refusal.Settling}
	return &held
}

// UnreportedAttempt returns the last attempt of r.RunID if that attempt's lease expired without a
// reported result, and nil otherwise. The job may have finished while the store was unreachable, so
// its result may still arrive.
//
// It also returns nil if the holder is known to have died. A death can be detected by the store
// (see backends.Witness) or by the guard, lockrun's watchdog process on the holder's host.
func (d *Document) UnreportedAttempt(r backends.Request, at Moment) *backends.Record {
	runState := d.Runs[r.RunID]
	if r.RunID == "" || r.Rerun || d.attemptsOf(r, at) == 0 || runState.Failed == runState.Attempts {
		return nil
	}

	isLast := func(l *Slot) bool { return l.RunID == r.RunID && l.Attempt == runState.Attempts && !l.unused(r, at) }
	if l := d.FindSlot(isLast); l != nil {
		if l.Recorded || l.Live(at) || l.Died(at) || l.Owner == r.Owner {
			return nil
		}
		return new(l.Record(d.Key))
	}

	// The attempt's lease is gone, so look up its record. If that shows a crash, the holder may
	// still be alive and report a result, because a run that takes over an expired lease records a
	// crash either way.
	last := d.Log.Newest(func(rec backends.Record) bool { return rec.RunID == r.RunID && rec.Attempt == runState.Attempts })
	switch {
	case last == nil: // the record has been archived
		return &backends.Record{Holder: "an earlier attempt", StartedAt: runState.At}
	case last.Outcome == backends.Crashed && last.Owner != r.Owner:
		return last
	}
	return nil
}
