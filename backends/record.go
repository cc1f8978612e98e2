package backends

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// Record is a history entry: a finished run, a refused run, or one of the [Notes]. Fields that do
// not apply are null in JSON.
type Record struct {
	Key       string
	RunID     string
	Schedule  string // see Request.Schedule
	Attempt   int    // see Grant.Attempt; 0 for none
	Tries     int    // starts of the command under this lease; 0 if none or unknown
	Holder    string
	Host      string
	PID       int
	Token     int64 // fencing token; 0 for none
	Slot      *int
	Outcome   Outcome
	Reason    string
	ExitCode  *int
	StartedAt time.Time // on the store's clock, in UTC; for a refusal, the time of the refusal
	EndedAt   time.Time
	Waited    time.Duration
	Duration  *time.Duration
	Output    string // the end of the command's output, if it was stored
	Backend   string
	Zone      string // see Request.Zone
	Signal    string // see End.Signal
	Owner     string // see Request.Owner; "" from older releases; omitted from JSON
	About     string // see Request.About

	// Failures counts the key's consecutive unsuccessful runs, including this run. It is 0 if the
	// run succeeded or had no lease.
	Failures int

	TraceID string // see Request.TraceID
	Ticks   int    // number of Missed ticks, starting with the tick in RunID

	// LastSeen is when a Crashed or Unlocked run was last known to be alive, whereas its EndedAt is
	// only the end of its lease. LastSeen is zero in records from older releases, and is omitted
	// from JSON.
	LastSeen time.Time

	Scope PauseScope // set if one of the [Acts] applied to many keys or to a host
}

// FailuresAfter returns [Record.Failures] for a run with outcome o, given the count before that
// run.
func FailuresAfter(before int, o Outcome) int {
	if o == Succeeded {
		return 0
	}
	return before + 1
}

// Keep is the retention policy for each key's history. Old data is removed as a side effect of
// writes.
type Keep struct {
	Runs    int           // number of newest runs to keep, and separately of refusals
	Age     time.Duration // maximum age of runs and refusals
	DoneAge time.Duration // maximum age of done-marks
}

// DefaultKeep is the retention policy unless history_keep, history_days or done_days override it.
var DefaultKeep = Keep{Runs: 1000, Age: 90 * 24 * time.Hour, DoneAge: 400 * 24 * time.Hour}

// Key states, as Status reports them.
const (
	Held   = "held" // includes a minimum hold
	Free   = "free"
	Paused = "paused" // paused and not held
)

// State is the status of a key or of one of its slots. A pointer field is nil if it does not apply
// or its value is unknown.
type State struct {
	Key        string
	State      string
	Holder     string
	Host       string
	PID        int
	Token      int64 // the lease's token if held, else the last token granted, or 0
	Slot       *int
	AcquiredAt *time.Time
	RenewedAt  *time.Time
	ExpiresAt  *time.Time
	ExpiresIn  *time.Duration
	RunID      string
	Attempt    int
	Reason     string // describes a minimum hold, a pause or both; see AlsoPaused
	Waiters    *int
	Ended      bool        // the run has ended, and only its minimum hold remains
	Overdue    bool        // the holder missed a heartbeat and may be dead; omitted from JSON
	Pause      *State      // the pause, if the key is both held and paused
	Pauses     []PastPause // the last few pauses that have ended, oldest first

	Owner     string   // see Request.Owner; omitted from JSON
	Schedule  string   // the holder's Request.Schedule
	Zone      string   // see Request.Zone
	About     string   // the holder's Request.About, or else the most recent one
	Stoppable bool     // see Request.Stoppable
	With      []string // the holder's additional keys
	Job       string   // the holder's own key, if Key is held as an additional key
	Queue     []Queued // the waiting runs, in queue order

	LockDelay time.Duration // the holder's Request.LockDelay
	Dates     refusal.Dates
}

// Queued is a run that waits for a key.
type Queued struct {
	Holder, Host string
	PID          int
	RunID        string
	Since        time.Time
}

// PastPause describes a pause that has ended.
type PastPause struct {
	By, Reason string
	From, To   time.Time
}

// MinimumHold is the reason given for a slot that is occupied only because of
// [Request.HoldAtLeast].
const MinimumHold = "minimum hold"

// LockDelay is the reason given for a slot that is occupied only because its job did not exit on
// its own; see [Request.LockDelay].
const LockDelay = "lock delay"

// SameRun is the reason given if the holder has the requested run id, in which case a free slot
// does not help.
const SameRun = "this tick or run id is already running"

// Waiting is the reason given if a free slot is reserved for an earlier waiter, which is reported
// as the holder.
const Waiting = "it came first and is about to start"

// Remembered is the reason given if a waiter is blocked by a lease that it saw earlier but that has
// disappeared from the store.
const Remembered = "the store no longer shows this lease, but its job may still run"

// Replaced is the reason given to a [Request.Replace] request that a newer such request has
// superseded.
const Replaced = "a newer run replaces this one"

// NotAttachable is the reason given when [Backend.Attach] refuses a live lease that is not
// [Request.Attachable]. If another process released that lease, the key could be granted again
// while the command is still running, and the run would count as done regardless of its result.
const NotAttachable = "it belongs to a running lockrun, which renews and releases it itself"

// SlowHolder is appended to the reason in a refusal's record if [HeldError.Slow] was set.
const SlowHolder = ", which is slow"

// Refused returns the record of r having been refused with err, a *HeldError or *DoneError. at is
// the time on the store's clock.
func (r Request) Refused(err error, at time.Time) Record {
	rec := Record{Key: r.Key, RunID: r.RunID, Schedule: r.Schedule, Holder: r.Holder, Host: r.Host, PID: r.PID, Outcome: Skipped,
		StartedAt: at, EndedAt: at, Waited: r.Waited, Zone: r.Zone, Owner: r.Owner, About: r.About, TraceID: r.TraceID}
	var held *HeldError
	var done *DoneError
	switch {
	case errors.As(err, &done):
		rec.Outcome = Done
		rec.Reason = "succeeded at " + done.At.UTC().Format(time.RFC3339)
	case errors.As(err, &held) && r.With != "" && held.Key != r.Key:
		rec.Reason = reason.Needs(held.Key, held.why())
	case errors.As(err, &held):
		rec.Reason = held.why()
	}
	return rec
}

// why describes the refusal like Error, but omits the key, which the record already contains.
func (e *HeldError) why() string {
	if e.Final {
		return e.Reason
	}

	if e.Reason == Waiting && !e.Paused {
		return reason.HeldBy("the queue") + ": the key was free, but " + e.Holder + " was waiting for it, or had just died waiting"
	}

	s := reason.HeldBy(e.Holder)
	if e.Paused {
		s = reason.PausedBy(e.Holder)
		if e.Until.IsZero() {
			s += " until resumed"
		} else {
			s += " until " + e.Until.UTC().Format(time.RFC3339)
		}
	}
	if e.Reason != "" {
		s += ": " + e.Reason
	}
	if e.Slow {
		s += SlowHolder
	}
	return s
}

// AlsoPaused adds the pause p to the Reason of a held key, so that users do not expect the next run
// to start.
func (s *State) AlsoPaused(p *HeldError) {
	why := p.why()
	if s.Reason != "" {
		why += "; " + s.Reason
	}
	s.Reason = why
}

// Complete merges a new record into the old record with the same token.
//
// The new outcome replaces Crashed or Lost, because no release has confirmed those outcomes:
// Crashed in particular is only inferred from the lease. An Unlocked record keeps its outcome and
// reason, and only gains details. Any other record was written by a release and is final, so a late
// or repeated record can only add that another run duplicated the job.
func Complete(old, new Record) Record {
	switch old.Outcome {
	case Crashed, Lost:
		old.Outcome, old.Reason = new.Outcome, new.Reason
		if new.Outcome == Succeeded {
			old.Failures = 0
		}
	case Unlocked:
	default:
		if reason.IsDuplicate(new.Reason) {
			old.Reason = reason.WithDuplicate(old.Reason)
		}
		return old
	}
	old.Signal = cmp.Or(new.Signal, old.Signal)
	old.About = cmp.Or(old.About, new.About)
	old.TraceID = cmp.Or(old.TraceID, new.TraceID)
	old.Tries = cmp.Or(new.Tries, old.Tries)
	old.Output = cmp.Or(new.Output, old.Output)
	old.ExitCode = cmp.Or(new.ExitCode, old.ExitCode)
	old.Duration = cmp.Or(new.Duration, old.Duration)
	if !new.EndedAt.IsZero() {
		old.EndedAt = new.EndedAt
	}
	return old
}

// Matches reports whether q selects r, ignoring q.Limit.
func (q Query) Matches(r Record) bool {
	return (q.Key == "" || q.Key == r.Key) && strings.HasPrefix(r.Key, q.Prefix) &&
		!r.EndedAt.Before(q.Since) && q.AsksFor(r.Outcome)
}

// AsksFor reports whether q selects records with outcome o.
func (q Query) AsksFor(o Outcome) bool {
	if q.Outcomes == nil {
		return q.Notes || !o.Note()
	}
	return slices.Contains(q.Outcomes, o)
}

// Select returns up to q.Limit records that match q, preserving their order. It modifies all in
// place.
func (q Query) Select(all []Record) []Record {
	all = slices.DeleteFunc(all, func(r Record) bool { return !q.Matches(r) })
	if q.Limit > 0 && len(all) > q.Limit {
		all = all[:q.Limit]
	}
	return all
}
