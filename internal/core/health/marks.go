package health

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// IsMark reports whether a record is that of lockrun done. It ends a failure like any success. But nothing has run, so it says
// nothing about when the job starts, how long it takes, or which hosts have it.
func IsMark(r *backends.Record) bool {
	return r.Outcome == backends.Succeeded && r.Token == 0 && reason.IsMarked(r.Reason)
}

// IsUndoneMark reports whether a record is a mark that was taken back. Only the history still shows it.
func IsUndoneMark(r *backends.Record) bool { return IsMark(r) && reason.IsUndone(r.Reason) }

// JobRan reports whether a record belongs to a run that started its job, unlike a mark or a refusal.
func JobRan(r *backends.Record) bool { return r.Outcome.Started() && !IsMark(r) }
