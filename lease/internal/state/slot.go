package state

import (
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// Slot is the stored state of one lease. A key has one Slot per concurrent holder.
type Slot struct {
	N           int           `json:"slot"`
	Owner       string        `json:"owner"`
	Token       int64         `json:"token"`
	Attempt     int           `json:"attempt"`
	RunID       string        `json:"run_id,omitempty"`
	Schedule    string        `json:"schedule,omitempty"`
	Holder      string        `json:"holder"`
	Host        string        `json:"host"`
	PID         int           `json:"pid"`
	Waited      time.Duration `json:"waited,omitempty"`
	TTL         time.Duration `json:"ttl"`
	At          time.Time     `json:"at"`
	Renewed     time.Time     `json:"renewed"`
	Expires     time.Time     `json:"expires"`
	For         time.Duration `json:"for"`              // the TTL requested by the last renewal
	Proof       string        `json:"proof,omitempty"`  // lets the store check that the holder is alive; see backends.Witness
	Hold        time.Time     `json:"hold,omitzero"`    // the slot stays occupied until then, for --hold-at-least or --lock-delay
	Attachable  bool          `json:"loose,omitempty"`  // any process with the token may renew and release the lease
	AutoRenewed bool          `json:"minded,omitempty"` // renewed by a heartbeat, so other renewals must not shorten TTL
	Takeover    bool          `json:"takeover,omitempty"`
	Released    bool          `json:"released,omitempty"` // the lease was released, but the slot stays occupied until Hold
	Recorded    bool          `json:"recorded,omitempty"` // the run's record is in the log, or none is needed

	Provisional   bool `json:"provisional,omitempty"` // the run still needs other stores or keys; cleared by the first renewal
	CrashReported bool `json:"told,omitempty"`        // a later run has reported that this run crashed

	Terms
	unknown unknown
}

// Terms holds the settings of a lease. Each may be missing from a stored lease.
type Terms struct {
	// Limit is this run's --slots value: how many runs may hold the key concurrently. A missing value
	// is treated as no limit, because assuming 1 would wrongly skip runs.
	Limit     int    `json:"limit,omitempty"`
	Zone      string `json:"zone,omitempty"`
	Stoppable bool   `json:"stoppable,omitempty"`
	About     string `json:"about,omitempty"`
	TraceID   string `json:"trace_id,omitempty"`

	MaxAttempts int `json:"max_attempts,omitempty"` // copied from backends.Request.Attempts

	Grace time.Duration `json:"grace,omitempty"` // the holder's --grace, or 0 for the default; see UnlockWithDelay

	// LockDelay is how long the slot stays occupied after the job is killed or crashes. HoldAtLeast
	// is how long it stays occupied after being acquired, even if the job ends sooner.
	//
	// Both are enforced through one deadline, Slot.Hold. HoldAtLeast is stored only if LockDelay is
	// set, so that a normal release can recompute the deadline without the delay.
	LockDelay   time.Duration `json:"lock_delay,omitempty"`
	HoldAtLeast time.Duration `json:"hold_at_least,omitempty"`

	// A run that uses --with holds one lease on its main key and one on each additional key. With
	// lists the additional keys, one per line. In the lease on an additional key, Job names the
	// main key.
	//
	// A lease on an additional key must not produce a run record, so it is created with
	// Slot.Recorded already set.
	With string `json:"with,omitempty"`
	Job  string `json:"job,omitempty"`
}

func termsOf(r backends.Request) Terms {
	t := Terms{Limit: r.Slots, Zone: r.Zone, Stoppable: r.Stoppable, About: r.About, TraceID: r.TraceID, With: r.With, Job: r.Job}
	t.MaxAttempts = r.Attempts
	if r.LockDelay > 0 {
		t.LockDelay, t.HoldAtLeast = r.LockDelay, r.HoldAtLeast
	}
	return t
}

// begin starts or restarts the lease's TTL with the settings of r.
func (s *Slot) begin(r backends.Request, at Moment) {
	s.TTL, s.For, s.Provisional = r.TTL, r.TTL, r.Provisional > 0
	if s.Provisional {
		s.For = min(r.TTL, r.Provisional)
	}

	s.Renewed, s.Expires = at.Now, at.Late.Add(s.For)
	s.Terms = termsOf(r)
	s.startLockDelay(0, at)
}

// Live reports whether the lease is still valid: it has not been released or expired, and its
// holder is not known to be dead.
func (s *Slot) Live(at Moment) bool {
	return !s.Released && at.Early.Before(s.Expires) && !s.Died(at)
}

// Died reports whether the store has detected that the process holding the lease has exited. Only
// stores that implement backends.Witness can detect this.
func (s *Slot) Died(at Moment) bool { return s.Proof != "" && at.Died != nil && at.Died(s.Proof) }

// occupied reports whether the slot is unavailable to other runs. Even after the lease ends,
// --hold-at-least or --lock-delay can keep the slot occupied until s.Hold. That does not apply to a
// provisional lease, whose job never started.
func (s *Slot) occupied(at Moment) bool {
	onHold := !s.Provisional && at.Now.Before(s.Hold)
	return s.Live(at) || onHold
}

// until returns the time at which the slot becomes free, assuming that its lease is not renewed.
func (s *Slot) until(at Moment) time.Time {
	if s.Live(at) && s.Expires.After(s.Hold) {
		return s.Expires
	}
	return s.Hold
}

// left returns the time from now to `until`. If `until` is s.Expires, the result is capped at the
// requested TTL, because s.Expires includes a margin for clock error.
func (s *Slot) left(until time.Time, at Moment) time.Duration {
	if until.Equal(s.Expires) {
		return min(until.Sub(at.Now), s.For)
	}
	return until.Sub(at.Now)
}

// reason explains why the slot is occupied if its lease has already ended, or if another job locked
// the key with --with. Otherwise it returns "".
func (s *Slot) reason(at Moment) string {
	var parts []string
	if !s.Live(at) {
		parts = append(parts, s.holdReason())
	}
	if s.Job != "" {
		parts = append(parts, reason.For(s.Job))
	}
	return strings.Join(parts, ", ")
}

// cause returns why the slot is occupied, in machine-readable form.
func (s *Slot) cause(at Moment) refusal.Cause {
	c := refusal.Cause{For: s.Job}
	switch {
	case s.Live(at):
		c.Kind = refusal.Job
	case s.holdReason() == backends.MinimumHold:
		c.Kind = refusal.MinimumHold
	}
	return c
}

// Grant returns the lease details that are passed to the holder.
func (s *Slot) Grant() backends.Grant {
	return backends.Grant{Token: s.Token, Slot: s.N, Attempt: s.Attempt, AcquiredAt: s.At, TTL: s.TTL, Drift: Drift(s.TTL), Takeover: s.Takeover}
}

func (s *Slot) heldError(key, reason string, until time.Time, at Moment) *backends.HeldError {
	held := &backends.HeldError{Key: key, Holder: s.Holder, Host: s.Host, PID: s.PID, Token: s.Token, Since: s.At, Until: until,
		Left: s.left(until, at), Reason: reason, Transient: s.Provisional}
	held.LockDelay = s.LockDelay
	return held
}

// Record returns a run record with the fields that are known when the run starts.
func (s Slot) Record(key string) backends.Record {
	return backends.Record{Key: key, RunID: s.RunID, Schedule: s.Schedule, Attempt: s.Attempt, Holder: s.Holder, Host: s.Host, PID: s.PID,
		Token: s.Token, Slot: &s.N, StartedAt: s.At, Waited: s.Waited, Zone: s.Zone, Owner: s.runOwner(),
		About: s.About, TraceID: s.TraceID}
}

// endRecord builds the history record for a run that ended with the result end. If the run has
// output, endRecord calls outputName to get the name under which the output is saved.
func (s *Slot) endRecord(key string, end backends.End, ended time.Time, outputName func(backends.Record) string) backends.Record {
	rec := s.Record(key)
	rec.Outcome, rec.Reason, rec.ExitCode, rec.Signal = end.Outcome, end.Reason, end.ExitCode, end.Signal
	rec.Tries, rec.Duration, rec.EndedAt = end.Tries, &end.Duration, ended

	// Records omit the limit, so only the reason can show that it was reached. An interrupted last
	// attempt needs no note, because it is listed in Document.FinalAttempts.
	if end.Outcome == backends.Failed && end.Signal == "" && s.isFinalAttempt() {
		rec.Reason = reason.LastAttempt(rec.Reason)
	}

	if end.Output != "" {
		rec.Output = outputName(rec)
	}
	return rec
}

// OldOwner is the prefix of Slot.Owner for leases migrated from version 0.1.0.
const OldOwner = "layout0-"

// runOwner returns the owner ID that identifies the run across stores, or "" for a lease from
// version 0.1.0, which has no such ID.
func (s Slot) runOwner() string {
	if strings.HasPrefix(s.Owner, OldOwner) {
		return ""
	}
	return s.Owner
}

// CrashRecord returns the record of a lease that ended without being released. The exact time of
// the crash is unknown, so EndedAt is the lease's expiry or the current time, whichever is earlier.
func (s *Slot) CrashRecord(key string, at Moment) backends.Record {
	rec := s.Record(key)
	rec.Outcome, rec.EndedAt, rec.LastSeen = backends.Crashed, s.Expires, s.Renewed
	if at.Now.Before(s.Expires) {
		rec.EndedAt = at.Now
	}
	return rec
}
