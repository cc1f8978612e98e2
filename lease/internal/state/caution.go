package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/reason"
)

// A store that has just come back does not tell the whole truth yet. A job may have ended during the outage, and its host
// has not reported that. Runs may have waited, and have no places. And the store may have lost its data. So a run that has
// heard from the store only for a short time asks with a backends.Caution, and these rules hold it back.

// cautionRefusal is why r has to wait although the key is free, or nil.
func (d *Document) cautionRefusal(r backends.Request, at Moment) error {
	no := &backends.HeldError{Key: d.Key, Since: at.Now, Left: time.Second, Transient: true}

	var unreported *backends.Record
	if r.Caution.Unreported {
		unreported = d.UnreportedAttempt(r, at)
	}

	// The embedded store is a file on this host. It cannot be read while it is locked, but it loses nothing by that.
	mayHaveLostKey := d.Token == 0 && len(d.Log.Recent) == 0 && at.Died == nil

	var kind cause.Kind
	switch {
	case r.Caution.Empty && mayHaveLostKey:
		kind = cause.Empty
		no.Holder, no.Reason, no.Left = "an unknown run", reason.Empty, r.TTL
		no.SameRun, no.Transient = r.RunID != "", r.RunID != ""
	case unreported != nil:
		kind = cause.Unreported
		no.Holder, no.Host, no.PID, no.Token = unreported.Holder, unreported.Host, unreported.PID, unreported.Token
		no.Since, no.Reason, no.SameRun = unreported.StartedAt, reason.Unreported, true
	case r.Caution.Unordered:
		kind = cause.Unordered
		no.Holder, no.Reason = "the queue", reason.Unordered
	default:
		return nil
	}

	no.Until = at.Now.Add(no.Left)
	return cause.With(no, cause.Cause{Kind: kind})
}

// UnreportedAttempt returns the last attempt of r's run id if its lease ran out and nobody knows how the job has ended.
// Otherwise it returns nil. A guard that has seen the job die leaves no such doubt, and neither does a dead witness.
func (d *Document) UnreportedAttempt(r backends.Request, at Moment) *backends.Record {
	mark := d.Runs[r.RunID]
	if r.RunID == "" || r.Rerun || d.attemptsOf(r, at) == 0 || mark.Failed == mark.Attempts {
		return nil
	}

	isLast := func(l *Slot) bool { return l.RunID == r.RunID && l.Attempt == mark.Attempts && !l.unused(r, at) }
	if l := d.FindSlot(isLast); l != nil {
		if l.Recorded || l.Live(at) || l.Died(at) || l.Owner == r.Owner {
			return nil
		}
		return new(l.Record(d.Key))
	}

	// Another run has taken the slot since, and has recorded a crash. That is only a guess.
	last := d.Log.Newest(func(rec backends.Record) bool { return rec.RunID == r.RunID && rec.Attempt == mark.Attempts })
	switch {
	case at.Died != nil: // the store would have seen a holder die
		return nil
	case last == nil: // its record has moved to a page
		return &backends.Record{Holder: "an earlier attempt", StartedAt: mark.At}
	case last.Outcome == backends.Crashed && last.Owner != r.Owner:
		return last
	}
	return nil
}
