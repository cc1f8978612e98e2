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

// Terms holds the lease settings that older versions of lockrun do not know about. Those versions drop the settings
// when they rewrite the key's document, so the lease holder restores them on each write.
type Terms struct {
	// Limit is this run's --slots value: how many runs may hold the key concurrently. It is 0 if an older version of
	// lockrun dropped the field. 0 is treated as no limit, because assuming 1 would wrongly skip runs.
	Limit     int    `json:"limit,omitempty"`
	Zone      string `json:"zone,omitempty"`
	Stoppable bool   `json:"stoppable,omitempty"`
	About     string `json:"about,omitempty"`
	TraceID   string `json:"trace_id,omitempty"`

	MaxAttempts int `json:"max_attempts,omitempty"` // copied from backends.Request.Attempts

	// LockDelay is how long the slot stays occupied after the job is killed or crashes. HoldAtLeast is how long it
	// stays occupied after being acquired, even if the job ends sooner.
	//
	// Both are enforced through one deadline, Slot.Hold. HoldAtLeast is stored only if LockDelay is set, so that a
	// normal release can recompute the deadline without the delay.
	LockDelay   time.Duration `json:"lock_delay,omitempty"`
	HoldAtLeast time.Duration `json:"hold_at_least,omitempty"`

	// A run that uses --with holds one lease on its main key and one on each additional key. With lists the additional
	// keys, one per line. In the lease on an additional key, Job names the main key.
	//
	// A lease on an additional key must not produce a run record, so it is created with Slot.Recorded already set.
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
func (l *Slot) begin(r backends.Request, at Moment) {
	l.TTL, l.For, l.Provisional = r.TTL, r.TTL, r.Provisional > 0
	if l.Provisional {
		l.For = min(r.TTL, r.Provisional)
	}

	l.Renewed, l.Expires = at.Now, at.Late.Add(l.For)
	l.Terms = termsOf(r)
	l.startLockDelay(0, at)
}

// Live reports whether the lease is still valid: it has not been released or expired, and its holder is not known to be
// dead.
func (l *Slot) Live(at Moment) bool {
	return !l.Released && at.Early.Before(l.Expires) && !l.Died(at)
}

// Died reports whether the store has detected that the process holding the lease has exited. Only stores that implement
// backends.Witness can detect this.
func (l *Slot) Died(at Moment) bool { return l.Proof != "" && at.Died != nil && at.Died(l.Proof) }

// occupied reports whether the slot is unavailable to other runs. Even after the lease ends, --hold-at-least or
// --lock-delay can keep the slot occupied until s.Hold. That does not apply to a provisional lease, whose job never
// started.
func (l *Slot) occupied(at Moment) bool {
	onHold := !l.Provisional && at.Now.Before(l.Hold)
	return l.Live(at) || onHold
}

// until returns the time at which the slot becomes free, assuming that its lease is not renewed.
func (l *Slot) until(at Moment) time.Time {
	if l.Live(at) && l.Expires.After(l.Hold) {
		return l.Expires
	}
	return l.Hold
}

// left returns the time from now to `until`. If `until` is s.Expires, the result is capped at the requested TTL,
// because s.Expires includes a margin for clock error.
func (l *Slot) left(until time.Time, at Moment) time.Duration {
	if until.Equal(l.Expires) {
		return min(until.Sub(at.Now), l.For)
	}
	return until.Sub(at.Now)
}

// reason explains why the slot is occupied if its lease has already ended, or if another job locked the key with
// --with. Otherwise it returns "".
func (l *Slot) reason(at Moment) string {
	var parts []string
	if !l.Live(at) {
		parts = append(parts, l.holdReason())
	}
	if l.Job != "" {
		parts = append(parts, reason.For(l.Job))
	}
	return strings.Join(parts, ", ")
}

// cause returns why the slot is occupied, in machine-readable form.
func (l *Slot) cause(at Moment) refusal.Cause {
	c := refusal.Cause{For: l.Job}
	switch {
	case l.Live(at):
		c.Kind = refusal.Job
	case l.holdReason() == backends.MinimumHold:
		c.Kind = refusal.MinimumHold
	}
	return c
}

// Grant returns the lease details that are passed to the holder.
func (l *Slot) Grant() backends.Grant {
	return backends.Grant{Token: l.Token, Slot: l.N, Attempt: l.Attempt, AcquiredAt: l.At, TTL: l.TTL, Drift: Drift(l.TTL), Takeover: l.Takeover}
}

func (l *Slot) heldError(key, reason string, until time.Time, at Moment) *backends.HeldError {
	held := &backends.HeldError{Key: key, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Since: l.At, Until: until,
		Left: l.left(until, at), Reason: reason, Transient: l.Provisional}
	refusal.SetLockDelay(held, l.LockDelay)
	return held
}

// Record returns a run record with the fields that are known when the run starts.
func (l Slot) Record(key string) backends.Record {
	return backends.Record{Key: key, RunID: l.RunID, Schedule: l.Schedule, Attempt: l.Attempt, Holder: l.Holder, Host: l.Host, PID: l.PID,
		Token: l.Token, Slot: &l.N, StartedAt: l.At, Waited: l.Waited, Zone: l.Zone, Owner: l.runOwner(),
		About: l.About, TraceID: l.TraceID}
}

// endRecord builds the history record for a run that ended with the result end. If the run has output, endRecord calls
// outputName to get the name under which the output is saved.
func (l *Slot) endRecord(key string, end backends.End, ended time.Time, outputName func(backends.Record) string) backends.Record {
	rec := l.Record(key)
	rec.Outcome, rec.Reason, rec.ExitCode, rec.Signal = end.Outcome, end.Reason, end.ExitCode, end.Signal
	rec.Tries, rec.Duration, rec.EndedAt = end.Tries, &end.Duration, ended

	if end.Output != "" {
		rec.Output = outputName(rec)
	}
	return rec
}

// OldOwner is the prefix of Slot.Owner for leases migrated from version 0.1.0.
const OldOwner = "layout0-"

// runOwner returns the owner ID that identifies the run across stores, or "" for a lease from version 0.1.0, which has
// no such ID.
func (l Slot) runOwner() string {
	if strings.HasPrefix(l.Owner, OldOwner) {
		return ""
	}
	return l.Owner
}

// CrashRecord returns the record of a lease that ended without being released. The exact time of the crash is unknown,
// so EndedAt is the lease's expiry or the current time, whichever is earlier.
func (l *Slot) CrashRecord(key string, at Moment) backends.Record {
	rec := l.Record(key)
	rec.Outcome, rec.EndedAt, rec.LastSeen = backends.Crashed, l.Expires, l.Renewed
	if at.Now.Before(l.Expires) {
		rec.EndedAt = at.Now
	}
	return rec
}
