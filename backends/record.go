package backends

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/record/reason"
)

// Record is one run, finished or refused, or one of the [Notes]. Fields that do not apply are null in JSON.
type Record struct {
	Key       string
	RunID     string
	Schedule  string // the cron expression that named the run; "": none did
	Attempt   int    // 0: none
	Tries     int    // how often COMMAND was started under this lease; 0: not at all, or not known
	Holder    string
	Host      string
	PID       int
	Token     int64 // 0: none
	Slot      *int
	Outcome   Outcome
	Reason    string
	ExitCode  *int
	StartedAt time.Time // the store's clock, UTC; for a refusal the moment of the refusal
	EndedAt   time.Time
	Waited    time.Duration
	Duration  *time.Duration
	Output    string // the last bytes that COMMAND printed, if they were kept
	Backend   string
	Zone      string // see Request.Zone
	Signal    string // see End.Signal
	Owner     string // see Request.Owner; "" if an earlier release wrote the record. JSON leaves it out
	About     string // see Request.About
	Failures  int    // runs of the key in a row that did not succeed, this one included; 0: it succeeded, or had no lease
	TraceID   string // see Request.TraceID
	Ticks     int    // how many were Missed, from the one in RunID on

	// LastSeen is the last sign of life of a run that has Crashed or was Unlocked, whose EndedAt is only the end of its lease.
	// It is zero if an earlier release wrote the record. JSON leaves it out.
	LastSeen time.Time

	Scope PauseScope // of one of the [Acts], if it was for many keys or for a host
}

// FailuresAfter returns Failures for a run with this outcome, if the runs before it have left that count.
func FailuresAfter(before int, o Outcome) int {
	if o == Succeeded {
		return 0
	}
	return before + 1
}

// Keep bounds what a store keeps of each key. Stores clean up as part of writing.
type Keep struct {
	Runs    int           // finished runs, newest first; and apart from them as many refusals
	Age     time.Duration // of runs and refusals
	DoneAge time.Duration // of done-marks
}

// DefaultKeep applies unless history_keep, history_days or done_days say otherwise.
var DefaultKeep = Keep{Runs: 1000, Age: 90 * 24 * time.Hour, DoneAge: 400 * 24 * time.Hour}

// Key states, as Status reports them.
const (
	Held   = "held" // also while a minimum hold runs
	Free   = "free"
	Paused = "paused" // and not held
)

// State is the status of one key, or of one slot of it. A pointer is nil if the field does not apply or the store does not know
// it.
type State struct {
	Key        string
	State      string
	Holder     string
	Host       string
	PID        int
	Token      int64 // held: of this lease; else the last one handed out; 0: none yet
	Slot       *int
	AcquiredAt *time.Time
	RenewedAt  *time.Time
	ExpiresAt  *time.Time
	ExpiresIn  *time.Duration
	RunID      string
	Attempt    int
	Reason     string // minimum hold, or the pause, or both: see AlsoPaused
	Waiters    *int
	Ended      bool        // held only by the minimum hold of a run that is over
	Overdue    bool        // the holder has missed a heartbeat, and may be dead. JSON leaves it out
	Pause      *State      // of a key that is held and paused
	Pauses     []PastPause // the last few that have ended, oldest first

	Owner     string   // of the lease; see Request.Owner. JSON leaves it out
	Schedule  string   // of the holder; see Request.Schedule
	Zone      string   // see Request.Zone
	About     string   // of the holder, or else of the last run that had one; see Request.About
	Stoppable bool     // see Request.Stoppable
	With      []string // the further keys of the holder
	Job       string   // the key of the job that holds this one as a further key; "" if the lease is the key's own
	Queue     []Queued // the waiting runs, the next one first

	//lint:ignore U1000 package cause reaches it through a promoted method
	hiddenCause
}

// Queued is a run that waits for a key.
type Queued struct {
	Holder, Host string // "" if the run is of a release that does not say
	PID          int
	RunID        string
	Since        time.Time
}

// PastPause is when a key was paused, by whom and why.
type PastPause struct {
	By, Reason string
	From, To   time.Time
}

// MinimumHold is the reason given for a slot that is taken only because its minimum hold still runs.
const MinimumHold = "minimum hold"

// LockDelay is the reason given for a slot that is taken only because its job did not end by itself; see [Request.LockDelay].
const LockDelay = "lock delay"

// SameRun is the reason given if the holder has the run id that was asked for, so that no other slot helps.
const SameRun = "this tick or run id is already running"

// Waiting is the reason given if a slot is free, but a run that came earlier waits for it. That run is named as the holder.
const Waiting = "it came first and is about to start"

// Remembered is the reason given for a lease that a waiter has seen, and that the store no longer shows.
const Remembered = "the store no longer shows this lease, but its job may still run"

// Replaced is the reason given to a request with Replace that a newer one has overtaken.
const Replaced = "a newer run replaces this one"

// NotLoose is the reason why Attach refuses a live lease. If somebody else released it, the key would pass on while COMMAND still
// runs, and the run would count as done however it ends.
const NotLoose = "it belongs to a running lockrun, which renews and releases it itself"

// SlowHolder ends the reason in the record of a refusal that was [HeldError.Slow].
const SlowHolder = ", which is slow"

// Refused is the record of a request that was refused with err, a *HeldError or *DoneError, at the store's time at.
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

// why is Error without the key, which a record of the key need not repeat.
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

// AlsoPaused adds a pause to the reason of a held key. Otherwise a reader would expect the next run to start.
func (s *State) AlsoPaused(p *HeldError) {
	why := p.why()
	if s.Reason != "" {
		why += "; " + s.Reason
	}
	s.Reason = why
}

// Complete merges a new record into the one that is stored for the same token.
//
// Only what others wrote about a run can be corrected. crashed was a guess, so the run's own outcome replaces it. unlocked keeps
// its outcome and reason, and gains the details. What a release wrote stands, so a late or repeated record changes nothing.
func Complete(old, new Record) Record {
	switch old.Outcome {
	case Crashed, Lost:
		old.Outcome, old.Reason = new.Outcome, new.Reason
		if new.Outcome == Succeeded {
			old.Failures = 0
		}
	case Unlocked:
	default:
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

// Matches reports whether q asks for r, ignoring the limit.
func (q Query) Matches(r Record) bool {
	return (q.Key == "" || q.Key == r.Key) && strings.HasPrefix(r.Key, q.Prefix) &&
		!r.EndedAt.Before(q.Since) && q.AsksFor(r.Outcome)
}

// AsksFor reports whether q asks for records with this outcome.
func (q Query) AsksFor(o Outcome) bool {
	if q.Outcomes == nil {
		return q.Notes || !o.Note()
	}
	return slices.Contains(q.Outcomes, o)
}

// Select returns the records that q asks for, in order and up to its limit. It reuses the slice.
func (q Query) Select(all []Record) []Record {
	all = slices.DeleteFunc(all, func(r Record) bool { return !q.Matches(r) })
	if q.Limit > 0 && len(all) > q.Limit {
		all = all[:q.Limit]
	}
	return all
}
