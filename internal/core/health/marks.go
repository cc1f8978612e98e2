package health

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// IsMark reports whether r is a manual done-mark, written by "lockrun done". A mark clears a
// failure like any success, but no job ran, so it is no evidence of the job's start times, duration
// or hosts.
func IsMark(r *backends.Record) bool {
	return r.Outcome == backends.Succeeded && r.Token == 0 && reason.IsMarked(r.Reason)
}

// IsUndoneMark reports whether r is a manual done-mark that was revoked. Such a mark appears only
// in the history.
func IsUndoneMark(r *backends.Record) bool { return IsMark(r) && reason.IsUndone(r.Reason) }

// IsLeftBehindMark reports whether r marks a tick of a schedule from which the job has moved. Such a
// mark is no evidence that the job runs on that schedule.
func IsLeftBehindMark(r *backends.Record, m *core.Remembered) bool {
	return IsMark(r) && m.IsEarlier(core.ZonedSchedule{Schedule: r.Schedule, Zone: r.Zone})
}

// JobRan reports whether a record belongs to a run that started its job, unlike a mark or a
// refusal.
func JobRan(r *backends.Record) bool { return r.Outcome.Started() && !IsMark(r) }
