package terminal

import (
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/ui"
)

// The store hears of a job only through its lease. This file says no more than that about a run that has gone silent.

// WhyCrashed names both causes of a crash. The store knows only that nobody has reported the end of the run.
const WhyCrashed = "the host or the lockrun process died, or could not reach the store"

// Reason returns the reason of a record. For a crash without one, it returns [WhyCrashed].
func Reason(r *backends.Record) string {
	if r.Outcome == backends.Crashed && r.Reason == "" {
		return WhyCrashed
	}
	return r.Reason
}

// EndIsUnknown reports whether nobody has seen the job of a run end. Its EndedAt is then only the end of its lease.
func EndIsUnknown(r *backends.Record) bool {
	return (r.Outcome == backends.Crashed || r.Outcome == backends.Unlocked) && r.Duration == nil
}

// HasDuration reports whether the times of a record say how long a job has taken.
func HasDuration(r *backends.Record) bool {
	return r.Outcome.Started() && !EndIsUnknown(r) && !health.IsMark(r)
}

// LastSign returns when a run whose end is unknown was last heard of. It returns the zero time for any other run, and for
// one that an earlier release has recorded.
func LastSign(r *backends.Record) time.Time {
	if !EndIsUnknown(r) {
		return time.Time{}
	}
	return r.LastSeen
}

// lastSign is LastSign in words, or "".
func lastSign(r *backends.Record) string {
	if at := LastSign(r); !at.IsZero() {
		return "last heartbeat at " + utc(at)
	}
	return ""
}

// MayBeDead describes a holder that has missed a heartbeat.
func MayBeDead(holder string, silence time.Duration, until time.Time) string {
	return fmt.Sprintf("%s may be dead: its last heartbeat was %s ago, and its lease expires at %s", holder, ui.Duration(silence), utc(until))
}

// IfDead introduces the advice to unlock such a holder.
const IfDead = "if you are sure that the holder is dead, release the lock now"

// Overdue says of a lease whose holder has missed a heartbeat that it may be dead, and what to do then.
func (a Adviser) Overdue(l backends.State, now time.Time) string {
	return mayBeDead(l, now) + a.ThenUnlock(IfDead, l)
}

func mayBeDead(l backends.State, now time.Time) string {
	return MayBeDead(l.Holder, now.Sub(*l.RenewedAt), *l.ExpiresAt)
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }
