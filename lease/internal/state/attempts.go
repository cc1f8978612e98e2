package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// An attempt is counted when its lease is granted, before the command starts, so that a crash
// cannot hide the attempt. The count is decremented only if the command is known not to have
// started.

// maxAttemptsInRanges is the highest attempt count that fits in the compact archive format for
// ticks, which stores the count as one letter. A tick with more attempts is archived in a separate
// document.
const maxAttemptsInRanges = 'z' - 'a'

// countStart increments the attempt counter for the new lease l, and returns the attempt number. A
// run id has one counter across all slots. Runs without a run id are counted per slot, because
// concurrent runs are not retries of each other.
func (d *Document) countStart(l *Slot, at Moment) int {
	if l.Job != "" {
		// The lease is on an additional key (--with). Attempts are counted only under the job's
		// main key, l.Job.
		return 0
	}
	if l.RunID == "" {
		return d.countInSlot(l.N, 1)
	}
	return d.countAttempts(l.RunID, 1, time.Time{}, at)
}

// countOutcome updates the attempt counters for a run that ended with outcome o, and marks its run
// id as done if it succeeded.
func (d *Document) countOutcome(l *Slot, o backends.Outcome, at Moment) {
	if l.Job != "" {
		return
	}

	n, done := 0, time.Time{}
	switch o {
	case backends.NotStarted:
		n = -1
		d.Log.discount(l.Token)
	case backends.Succeeded:
		done = at.Now
	}

	if l.RunID != "" {
		d.countAttempts(l.RunID, n, done, at)
		d.removeFinalAttempts(l, o)
	} else {
		d.countInSlot(l.N, n)
	}

	if o == backends.Succeeded {
		d.Starts, d.SlotStarts = 0, nil
	}
}

// mayReturnAttempt reports whether r, a "not started", can decrement the attempt count without
// giving back another run's attempt. Another run can have the same attempt number if an earlier copy
// of r was applied, the store lost data, or an operator reset the count. If nothing shows whose
// attempt is counted, it stays counted.
func (d *Document) mayReturnAttempt(r Report, live bool) bool {
	l, runState := &r.Lease, d.Runs[r.Lease.RunID]

	switch final := d.finalAttemptRecord(l.RunID, l.Attempt); {
	case l.RunID != "" && runState.Attempts < l.Attempt: // recordEnd restores the attempt first
		return true
	case live: // the attempt is its own, unless a failover restored the lease after another run
		return !r.Reused
	case r.Reused, runState.Failed == l.Attempt: // another run started or failed under this number
		return false
	case final != nil: // a last attempt is listed with the token of the lease that used it
		return final.Token == l.Token
	}
	// An earlier copy of r would have replaced the expired lease and its crash record, so either
	// one shows that the attempt has not been returned yet.
	return l.copyIn(d) != nil || r.Known != nil
}

// AttemptReusedBy reports whether r is a later run that started under the attempt number of s.
func (s *Slot) AttemptReusedBy(r backends.Record) bool {
	return r.RunID == s.RunID && r.Attempt == s.Attempt && r.Token > s.Token && r.Outcome.Started()
}

// countInSlot adds n to the slot's count of attempts since the key's last success, and returns the
// new count. Attempts are counted per slot only for runs that have no run id.
func (d *Document) countInSlot(slot, n int) int {
	if slot == 0 {
		d.Starts = max(0, d.Starts+n)
		return d.Starts
	}

	if d.SlotStarts == nil {
		d.SlotStarts = map[int]int{}
	}

	d.SlotStarts[slot] += n
	if d.SlotStarts[slot] <= 0 {
		delete(d.SlotStarts, slot)
	}
	return d.SlotStarts[slot]
}

// unused reports whether lease s expired without ever starting its command. That is certain in two
// cases.
//
// First, s is still provisional (unconfirmed), and a command starts only after its lease is
// confirmed.
//
// Second, s was granted to the run that is now sending request r. That run cannot have received the
// grant, or it would not still be requesting a lease. This case is checked only if r limits the
// number of attempts.
func (s *Slot) unused(r backends.Request, at Moment) bool {
	grantLost := r.Attempts > 0 && s.Owner == r.Owner
	return !s.Released && !s.Live(at) && (s.Provisional || grantLost)
}

// findUnused returns a lease for r.RunID that expired before its command could start, or nil.
func (d *Document) findUnused(r backends.Request, at Moment) *Slot {
	return d.FindSlot(func(l *Slot) bool { return l.RunID == r.RunID && l.unused(r, at) })
}

// attemptsOf returns the number of attempts of r.RunID that may have started the command.
func (d *Document) attemptsOf(r backends.Request, at Moment) int {
	n := d.Runs[r.RunID].Attempts
	for i := range d.Slots {
		if l := &d.Slots[i]; l.RunID == r.RunID && l.unused(r, at) {
			n--
		}
	}
	return max(n, 0)
}

// attemptsRefusal returns a non-retryable error if r.RunID has reached the --attempts limit, and
// nil otherwise.
func (d *Document) attemptsRefusal(r backends.Request, at Moment) *backends.HeldError {
	n := d.attemptsOf(r, at)
	if r.Attempts == 0 || r.Rerun || n < r.Attempts {
		return nil
	}

	runState := d.Runs[r.RunID]
	held := &backends.HeldError{Key: d.Key, Final: true, SameRun: true, Attempts: n, Since: runState.At, Until: runState.At}
	held.Reason = reason.OutOfAttempts(r.RunID, n, r.Attempts)

	last := d.startedAttempt(r, n, at)
	if last == nil {
		return held
	}

	held.Holder, held.Host, held.PID, held.Token = last.Holder, last.Host, last.PID, last.Token
	if failedByItself := last.Outcome == backends.Failed && conclusive(*last); !failedByItself {
		return halfDone(held, last)
	}

	held.Reason += fmt.Sprintf("; the last ended on %s: %s", last.Holder, last.Outcome)
	return held
}

// halfDone extends the refusal with a warning that the last attempt was interrupted, so its work
// may be incomplete.
func halfDone(held *backends.HeldError, last *backends.Record) *backends.HeldError {
	how := string(last.Outcome)
	if last.Outcome == backends.Failed {
		how = "by " + last.Signal
	}

	held.Reason += "; " + reason.HalfDone(last.Holder, how)
	held.Cause = refusal.Cause{Kind: refusal.HalfDone}
	return held
}

// InterruptedBefore checks whether the attempt before the new lease l was interrupted, for example
// by a host crash. If so, it returns that attempt's record, and otherwise nil.
func (d *Document) InterruptedBefore(l *Slot, r backends.Request, at Moment) *backends.Record {
	return d.interruptedAttempt(r, l.Attempt-1, at)
}

// interruptedAttempt returns the record of r.RunID's latest attempt if that attempt was
// interrupted, and nil otherwise. It ignores attempts numbered above n, and attempts that never
// started the job.
//
// An interruption is a problem with the host, such as a crash, after which a standby host would run
// the job again. A failure of the job itself does not count.
func (d *Document) interruptedAttempt(r backends.Request, n int, at Moment) *backends.Record {
	if r.RunID == "" || !d.Runs[r.RunID].Done.IsZero() {
		return nil
	}

	last := d.startedAttempt(r, n, at)
	if last == nil || conclusive(*last) {
		return nil
	}
	return last
}

// startedAttempt returns the record of the latest attempt of r.RunID up to attempt n, or nil. It
// skips attempts that were granted a lease but are known not to have started the job.
func (d *Document) startedAttempt(r backends.Request, n int, at Moment) *backends.Record {
	for ; n > 0; n-- {
		rec := d.attempt(r, n, at)

		switch {
		case rec == nil:
			// The attempt's record has been archived. Without it, there is no way to tell whether
			// the attempt was interrupted or simply failed.
			return nil
		case rec.Owner == r.Owner && r.Owner != "":
			// Skip an earlier lease of this same run. The response that granted it was lost, so no
			// job was started.
		case rec.Outcome == backends.Lost && rec.Tries == 0:
			// Skip a lease that was lost before the command could start.
		default:
			return rec
		}
	}
	return nil
}

// attempt returns the record of attempt n of r.RunID, or nil if the document no longer contains it.
// Do not call it while that attempt is running, because it treats a lease that has no record yet as
// a crash.
func (d *Document) attempt(r backends.Request, n int, at Moment) *backends.Record {
	crashed := func(l *Slot) bool { return l.RunID == r.RunID && l.Attempt == n && !l.Recorded && !l.unused(r, at) }
	if l := d.FindSlot(crashed); l != nil {
		return new(l.CrashRecord(d.Key, at))
	}

	recent := d.Log.Newest(func(rec backends.Record) bool {
		return rec.RunID == r.RunID && rec.Attempt == n && rec.Outcome != backends.NotStarted
	})
	return cmp.Or(recent, d.finalAttemptRecord(r.RunID, n))
}
