package state

import (
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/reason"
)

// Slot is one lease.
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
	For         time.Duration `json:"for"`              // the ttl of the last renewal
	Proof       string        `json:"proof,omitempty"`  // that the holder lives, see backends.Witness
	Hold        time.Time     `json:"hold,omitzero"`    // end of the minimum hold or the lock delay
	Attachable  bool          `json:"loose,omitempty"`  // anybody with the token may renew and release it
	AutoRenewed bool          `json:"minded,omitempty"` // a heartbeat relies on TTL, so no renewal may ask for less
	Takeover    bool          `json:"takeover,omitempty"`
	Released    bool          `json:"released,omitempty"` // only the minimum hold keeps the slot
	Recorded    bool          `json:"recorded,omitempty"` // the run's record is in the log

	Provisional   bool `json:"provisional,omitempty"` // see backends.Request
	CrashReported bool `json:"told,omitempty"`        // a later run has been told of its crash

	Terms
	unknown unknown
}

// Terms are what older releases drop from a slot. Its holder puts them back with each write.
type Terms struct {
	// Limit is the holder's number of slots. 0 sets no limit: taking it for 1 would skip the runs of a fleet with several
	// slots while some of its hosts are older.
	Limit     int    `json:"limit,omitempty"`
	Zone      string `json:"zone,omitempty"`
	Stoppable bool   `json:"stoppable,omitempty"`
	About     string `json:"about,omitempty"`
	TraceID   string `json:"trace_id,omitempty"`

	MaxAttempts int `json:"max_attempts,omitempty"` // backends.Request.Attempts

	// LockDelay moves the slot's Hold. HoldAtLeast is only stored with it, so that a release can put the Hold back.
	LockDelay   time.Duration `json:"lock_delay,omitempty"`
	HoldAtLeast time.Duration `json:"hold_at_least,omitempty"`

	// See backends.Request. The lease of a further key is Recorded from its start, so that no release writes a record of it.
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

// begin starts the lease's time anew.
func (l *Slot) begin(r backends.Request, at Moment) {
	l.TTL, l.For, l.Provisional = r.TTL, r.TTL, r.Provisional > 0
	if l.Provisional {
		l.For = min(r.TTL, r.Provisional)
	}

	l.Renewed, l.Expires = at.Now, at.Late.Add(l.For)
	l.Terms = termsOf(r)
	l.startLockDelay(0, at)
}

// Live reports whether the lease lasts. It ends by the clock, and before that if its holder is known to have died.
func (l *Slot) Live(at Moment) bool {
	return !l.Released && at.Early.Before(l.Expires) && !l.Died(at)
}

// Died reports whether the holder is known to have ended, see backends.Witness.
func (l *Slot) Died(at Moment) bool { return l.Proof != "" && at.Died != nil && at.Died(l.Proof) }

// occupied reports whether the slot is taken, by a live lease or by the minimum hold after one. A lease that was never
// confirmed has started no job, so it leaves no hold.
func (l *Slot) occupied(at Moment) bool {
	onHold := !l.Provisional && at.Now.Before(l.Hold)
	return l.Live(at) || onHold
}

// until is when the slot will be free without a renewal.
func (l *Slot) until(at Moment) time.Time {
	if l.Live(at) && l.Expires.After(l.Hold) {
		return l.Expires
	}
	return l.Hold
}

// left is the time from now to until. For a lease it is never more than the holder asked for, even with an uncertain clock.
func (l *Slot) left(until time.Time, at Moment) time.Duration {
	if until.Equal(l.Expires) {
		return min(until.Sub(at.Now), l.For)
	}
	return until.Sub(at.Now)
}

// reason says why the slot is taken, unless that is simply a run of this key.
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

// cause is the counterpart of reason for code.
func (l *Slot) cause(at Moment) cause.Cause {
	c := cause.Cause{For: l.Job}
	switch {
	case l.Live(at):
		c.Kind = cause.Job
	case l.holdReason() == backends.MinimumHold:
		c.Kind = cause.MinimumHold
	}
	return c
}

// Grant is what the holder is told about its lease.
func (l *Slot) Grant() backends.Grant {
	return backends.Grant{Token: l.Token, Slot: l.N, Attempt: l.Attempt, AcquiredAt: l.At, TTL: l.TTL, Drift: Drift(l.TTL), Takeover: l.Takeover}
}

func (l *Slot) heldError(key, reason string, until time.Time, at Moment) *backends.HeldError {
	held := &backends.HeldError{Key: key, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Since: l.At, Until: until,
		Left: l.left(until, at), Reason: reason, Transient: l.Provisional}
	cause.SetLockDelay(held, l.LockDelay)
	return held
}

// Record returns the part of a run's record that is known from its start.
func (l Slot) Record(key string) backends.Record {
	return backends.Record{Key: key, RunID: l.RunID, Schedule: l.Schedule, Attempt: l.Attempt, Holder: l.Holder, Host: l.Host, PID: l.PID,
		Token: l.Token, Slot: &l.N, StartedAt: l.At, Waited: l.Waited, Zone: l.Zone, Owner: l.runOwner(),
		About: l.About, TraceID: l.TraceID}
}

// endRecord returns the record of a run that has told its end. It names the run's output by outputName.
func (l *Slot) endRecord(key string, end backends.End, ended time.Time, outputName func(backends.Record) string) backends.Record {
	rec := l.Record(key)
	rec.Outcome, rec.Reason, rec.ExitCode, rec.Signal = end.Outcome, end.Reason, end.ExitCode, end.Signal
	rec.Tries, rec.Duration, rec.EndedAt = end.Tries, &end.Duration, ended

	if end.Output != "" {
		rec.Output = outputName(rec)
	}
	return rec
}

// OldOwner begins the owner of a slot that stands for a lease of the first release.
const OldOwner = "layout0-"

// runOwner returns the owner if it names the same run in other stores, and otherwise "".
func (l Slot) runOwner() string {
	if strings.HasPrefix(l.Owner, OldOwner) {
		return ""
	}
	return l.Owner
}

// CrashRecord is the record of a lease that ended without a release. If its holder died earlier, nobody knows when, so it is dated now.
func (l *Slot) CrashRecord(key string, at Moment) backends.Record {
	rec := l.Record(key)
	rec.Outcome, rec.EndedAt, rec.LastSeen = backends.Crashed, l.Expires, l.Renewed
	if at.Now.Before(l.Expires) {
		rec.EndedAt = at.Now
	}
	return rec
}
