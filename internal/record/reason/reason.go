// Package reason has the phrases in a record's reason that lockrun itself reads again.
//
// Health, metrics and the ledger of ticks need to know why a run was skipped or stopped, and the records of all releases
// say that only in words. So each phrase stands here beside its test. Stored records have these words: never change them.
package reason

import (
	"fmt"
	"strings"
)

const (
	heldBy      = "held by "
	pausedBy    = "paused by "
	replacedBy  = "replaced by "
	newSchedule = " came before the store first saw this schedule, so it is not owed"
	interrupted = "interrupted while waiting; "
	noAttempt   = "no attempt left"
)

// PauseAfter stands in the place of the operator in a pause that a key has given itself.
const PauseAfter = "--pause-after"

// HeldBy begins the reason of a run that was skipped because somebody had the key.
func HeldBy(holder string) string { return heldBy + holder }

// IsHeld reports whether a reason begins with [HeldBy].
func IsHeld(reason string) bool { return strings.HasPrefix(reason, heldBy) }

// PausedBy begins the reason of a run that was skipped because the key was paused.
func PausedBy(operator string) string { return pausedBy + operator }

// IsPaused reports whether a reason begins with [PausedBy].
func IsPaused(reason string) bool { return strings.HasPrefix(reason, pausedBy) }

// ReplacedBy is part of the reason of a run that a run with --replace has stopped.
func ReplacedBy(holder string) string { return replacedBy + holder }

// IsReplaced reports whether a reason contains [ReplacedBy].
func IsReplaced(reason string) bool { return strings.Contains(reason, replacedBy) }

// NewSchedule is the reason of a start with --catch-up whose tick is older than its schedule.
func NewSchedule(tick string) string { return "tick " + tick + newSchedule }

// IsNewSchedule reports whether a reason is that of [NewSchedule].
func IsNewSchedule(reason string) bool {
	return strings.HasPrefix(reason, "tick ") && strings.HasSuffix(reason, newSchedule)
}

// Interrupted is the reason of a waiter that a signal has ended. obstacle says what it was waiting for.
func Interrupted(obstacle string) string { return interrupted + obstacle }

// Obstacle returns what was in a run's way, whether or not the run was [Interrupted].
func Obstacle(reason string) string { return strings.TrimPrefix(reason, interrupted) }

// The reasons of a refusal that comes from a backends.Caution.
const (
	Unreported = "its lease has run out, but it may still report how the job has ended"
	Unordered  = "the store is back, and the runs that have waited for it are taking their places"
)

// OutOfAttempts begins the reason of a run that was refused because its run id has had all the starts that --attempts allows.
func OutOfAttempts(runID string, used, allowed int) string {
	return fmt.Sprintf("run %q has %s (%d of %d used)", runID, noAttempt, used, allowed)
}

// IsOutOfAttempts reports whether a reason contains [OutOfAttempts].
func IsOutOfAttempts(reason string) bool { return strings.Contains(reason, noAttempt) }

// HalfDone ends the reason of a run that was refused after an attempt on this host was cut short in that way.
func HalfDone(holder, how string) string {
	return fmt.Sprintf("the last attempt started on %s and was cut short (%s), so its work may be half done", holder, how)
}

// For is the reason why a further key is held: the job with this key has it beside its own.
func For(job string) string { return fmt.Sprintf("for the job %q", job) }

// Needs is the reason of a run that a further key has refused. It begins with neither [HeldBy] nor [PausedBy], because the
// run's own key was free. So its tick stays owed.
func Needs(key, obstacle string) string {
	return fmt.Sprintf("it needs %q, which is %s", key, obstacle)
}

// IsNeeds reports whether a reason is that of [Needs].
func IsNeeds(reason string) bool { return strings.HasPrefix(reason, `it needs "`) }
