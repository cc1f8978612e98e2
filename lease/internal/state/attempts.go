package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/reason"
)

// An attempt is counted with its grant, before the command starts, so that a crash cannot hide it. It is taken back only if
// the command is known not to have started.

// maxAttemptsInRanges is the highest count that the ranges of ticks can show. A tick with more attempts keeps a document of its own.
const maxAttemptsInRanges = 'z' - 'a'

// countStart counts the attempt of a new lease, and returns its number. A run id has one count in all slots. Other runs
// have one in each, since they are no repetition of the run beside them.
func (d *Document) countStart(l *Slot, at Moment) int {
	if l.Job != "" { // another job holds this key with --with, and its starts are counted under its own key
		return 0
	}
	if l.RunID == "" {
		return d.countInSlot(l.N, 1)
	}
	return d.countAttempts(l.RunID, 1, time.Time{}, at)
}

// countOutcome counts how a run ended.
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

// countInSlot adds n to the starts of runs without a run id, and returns them.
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

// unused reports whether a lease has run out before its command can have started. That is certain in two cases.
//
// A provisional lease is confirmed before the command starts. And if r still asks although the lease is its own, it never
// got the answer that granted it. The second case matters only if r has a limit of attempts.
func (l *Slot) unused(r backends.Request, at Moment) bool {
	grantLost := r.Attempts > 0 && l.Owner == r.Owner
	return !l.Released && !l.Live(at) && (l.Provisional || grantLost)
}

// findUnused returns such a lease with the run id of r, or nil.
func (d *Document) findUnused(r backends.Request, at Moment) *Slot {
	return d.FindSlot(func(l *Slot) bool { return l.RunID == r.RunID && l.unused(r, at) })
}

// attemptsOf returns how often the run id of r may have been started.
func (d *Document) attemptsOf(r backends.Request, at Moment) int {
	n := d.Runs[r.RunID].Attempts
	for i := range d.Slots {
		if l := &d.Slots[i]; l.RunID == r.RunID && l.unused(r, at) {
			n--
		}
	}
	return max(n, 0)
}

// attemptsRefusal refuses a run id that has had all the attempts that r allows.
func (d *Document) attemptsRefusal(r backends.Request, at Moment) *backends.HeldError {
	n := d.attemptsOf(r, at)
	if r.Attempts == 0 || r.Rerun || n < r.Attempts {
		return nil
	}

	runState := d.Runs[r.RunID]
	no := &backends.HeldError{Key: d.Key, Final: true, SameRun: true, Attempts: n, Since: runState.At, Until: runState.At}
	no.Reason = reason.OutOfAttempts(r.RunID, n, r.Attempts)

	last := d.startedAttempt(r, n, at)
	if last == nil {
		return no
	}

	no.Holder, no.Host, no.PID, no.Token = last.Holder, last.Host, last.PID, last.Token
	if failedByItself := last.Outcome == backends.Failed && conclusive(*last); !failedByItself {
		return halfDone(no, last)
	}

	no.Reason += fmt.Sprintf("; the last ended on %s: %s", last.Holder, last.Outcome)
	return no
}

// halfDone adds to a final refusal that the last attempt was cut short.
func halfDone(no *backends.HeldError, last *backends.Record) *backends.HeldError {
	how := string(last.Outcome)
	if last.Outcome == backends.Failed {
		how = "by " + last.Signal
	}

	no.Reason += "; " + reason.HalfDone(last.Holder, how)
	return cause.With(no, cause.Cause{Kind: cause.HalfDone})
}

// InterruptedBefore returns the attempt before that of a new lease, if it was interrupted. Otherwise it returns nil.
func (d *Document) InterruptedBefore(l *Slot, r backends.Request, at Moment) *backends.Record {
	return d.interruptedAttempt(r, l.Attempt-1, at)
}

// interruptedAttempt is startedAttempt, if that has ended in a way after which a standby would start the job again.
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

// startedAttempt returns the newest of the first n attempts of r's run id that may have started the job, or nil.
func (d *Document) startedAttempt(r backends.Request, n int, at Moment) *backends.Record {
	for ; n > 0; n-- {
		rec := d.attempt(r, n, at)

		switch {
		case rec == nil: // it has moved to a page, and the mark alone cannot tell an interruption from a failure
			return nil
		case rec.Owner == r.Owner && r.Owner != "": // this run never heard of that lease
		case rec.Outcome == backends.Lost && rec.Tries == 0: // its lease was too old to use
		default:
			return rec
		}
	}
	return nil
}

// attempt returns the record of an attempt of a run id that does not run now, if the document still has it.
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
