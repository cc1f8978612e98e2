package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// A run's rival is a later run that the run's lease should have excluded. A rival can be granted
// the key before that lease expires only if the store has lost the lease, or an operator has
// unlocked it.

// excludes reports whether lease s should have excluded the run with this token and run id.
func (s *Slot) excludes(token int64, runID string) bool {
	sameRun := s.RunID != "" && s.RunID == runID
	return token > s.Token && (s.Limit == 1 || sameRun)
}

// isRivalOf reports whether s belongs to a rival of lease l. The holder of a provisional lease has
// not started its job, and another store or key may still refuse it.
func (s *Slot) isRivalOf(l *Slot) bool { return !s.Provisional && l.excludes(s.Token, s.RunID) }

// HasLiveRival reports whether a rival of lease l holds the key.
func (d *Document) HasLiveRival(l *Slot, at Moment) bool {
	return d.FindSlot(func(s *Slot) bool { return s.isRivalOf(l) && s.Live(at) }) != nil
}

// HasDuplicate reports whether the run in r has a duplicate.
// That is the case if a rival was granted the key before exclusiveUntil, or if the job succeeded
// and a later attempt of its run id has started.
//
// exclusiveUntil is the end of the job or the expiry of the lease, whichever came first. A rival
// that was granted the key after that time is a normal successor.
func (d *Document) HasDuplicate(r Report, exclusiveUntil time.Time) bool {
	l, succeeded := &r.Lease, r.End.Outcome == backends.Succeeded
	if !r.End.Outcome.Started() {
		return false
	}

	// Only the holder records a run as lost, and it may repeat that report. Keep the first result,
	// because an imprecise clock can date a successor's grant before the job's end.
	reported := d.Log.Newest(func(rec backends.Record) bool { return rec.Token == l.Token && rec.Outcome == backends.Lost })
	if reported != nil && r.End.Outcome == backends.Lost {
		return reason.IsDuplicate(reported.Reason)
	}

	duplicates := func(runID string, grantedAt time.Time) bool {
		repeatsSuccess := succeeded && l.RunID != "" && runID == l.RunID
		return repeatsSuccess || grantedAt.Before(exclusiveUntil)
	}
	running := d.FindSlot(func(s *Slot) bool { return s.isRivalOf(l) && duplicates(s.RunID, s.At) })
	finished := d.Log.Newest(func(rec backends.Record) bool {
		return rec.Outcome.Started() && l.excludes(rec.Token, rec.RunID) && duplicates(rec.RunID, rec.StartedAt)
	})

	// After a long outage, the record of a later attempt may already have been archived.
	attemptedAgain := succeeded && l.RunID != "" && d.StartedAttempts(l.RunID) > l.Attempt

	return running != nil || finished != nil || attemptedAgain
}
