package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/reason"
)

// A store that has just come back does not tell the whole truth yet. A job may have ended during the outage, and its host
// has not reported that. Runs may have waited, and have no places. So a run that has heard from the store only for a short
// time asks with a backends.Caution, and these rules hold it back for a few seconds.

// cautionRefusal is why r has to wait although the key is free, or nil.
func (d *Document) cautionRefusal(r backends.Request, at Moment) error {
	if err := d.unreportedRefusal(r, at); err != nil || !r.Caution.Unordered {
		return err
	}
	return d.settlingRefusal(backends.HeldError{Holder: "the queue", Since: at.Now, Reason: reason.Unordered}, at)
}

// unreportedRefusal gives the host of the last attempt time to report its end. It returns nil if r need not wait for that.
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

func (d *Document) settlingRefusal(no backends.HeldError, at Moment) error {
	no.Key, no.Transient = d.Key, true
	no.Left, no.Until = time.Second, at.Now.Add(time.Second)

	return cause.With(&no, cause.Cause{Kind: cause.Doubt})
}

// UnreportedAttempt returns the last attempt of r's run id if its lease ran out and nobody knows how the job has ended.
// Otherwise it returns nil. A guard that has seen the job die leaves no such doubt, and neither does a dead witness.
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

	// Another run has taken the slot since, and has recorded a crash. That is only a guess, even in a store that can see a holder
	// die: the record does not say whether it has.
	last := d.Log.Newest(func(rec backends.Record) bool { return rec.RunID == r.RunID && rec.Attempt == runState.Attempts })
	switch {
	case last == nil: // its record has moved to a page
		return &backends.Record{Holder: "an earlier attempt", StartedAt: runState.At}
	case last.Outcome == backends.Crashed && last.Owner != r.Owner:
		return last
	}
	return nil
}
