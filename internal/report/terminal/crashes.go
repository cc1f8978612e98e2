package terminal

import (
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/ui"
)

// The store observes a job only through its lease. This file describes runs whose heartbeats have
// stopped, without claiming to know what happened to the job.

// WhyCrashed names both possible causes of a crash, because the store knows only that the end of
// the run was never reported.
const WhyCrashed = "the host or the lockrun process died, or could not reach the store"

// Reason returns the reason of a record. For a crash without one, it returns [WhyCrashed].
func Reason(r *backends.Record) string {
	if r.Outcome == backends.Crashed && r.Reason == "" {
		return WhyCrashed
	}
	return r.Reason
}

// EndIsUnknown reports whether the end of the run's job was never reported. In that case r.EndedAt
// is only the time when the lease ended.
func EndIsUnknown(r *backends.Record) bool {
	return (r.Outcome == backends.Crashed || r.Outcome == backends.Unlocked) && r.Duration == nil
}

// HasDuration reports whether the timestamps of r measure how long its job ran.
func HasDuration(r *backends.Record) bool {
	return r.Outcome.Started() && !EndIsUnknown(r) && !health.IsMark(r)
}

// LastHeartbeat returns the time of the last heartbeat of a run whose end is unknown. It returns
// the zero time for other runs, and for runs recorded by an older lockrun version.
func LastHeartbeat(r *backends.Record) time.Time {
	if !EndIsUnknown(r) {
		return time.Time{}
	}
	return r.LastSeen
}

// lastHeartbeat formats [LastHeartbeat] as a phrase, or returns "" if the time is zero.
func lastHeartbeat(r *backends.Record) string {
	if at := LastHeartbeat(r); !at.IsZero() {
		return "last heartbeat at " + utc(at)
	}
	return ""
}

// MayBeDead describes a holder that has missed a heartbeat.
func MayBeDead(holder string, silence time.Duration, until time.Time) string {
	return fmt.Sprintf("%s may be dead: its last heartbeat was %s ago, and its lease expires at %s", holder, ui.Duration(silence), utc(until))
}

// IfDead introduces the advice to unlock a key whose holder may be dead.
const IfDead = "if you are sure that the holder is dead, release the lock now"

// Overdue warns that the holder of l has missed a heartbeat and may be dead, and advises what to
// do.
func (a Adviser) Overdue(l backends.State, now time.Time) string {
	return mayBeDead(l, now) + a.ThenUnlock(IfDead, l)
}

func mayBeDead(l backends.State, now time.Time) string {
	return MayBeDead(l.Holder, now.Sub(*l.RenewedAt), *l.ExpiresAt)
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }
