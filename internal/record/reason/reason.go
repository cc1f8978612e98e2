// Package reason defines the phrases in a record's reason that lockrun itself parses.
//
// Health checks, metrics and the tick ledger need to know why a run was skipped or stopped, and
// records store that only as text. The function that builds a phrase is therefore kept next to the
// one that matches it. Never change a phrase, because existing records contain it.
package reason

import (
	"fmt"
	"strings"
)

const (
	heldBy      = "held by "
	pausedBy    = "paused by "
	replacedBy  = "replaced by "
	unlock      = "unlocked: "
	newSchedule = " came before the store first saw this schedule, so it is not owed"
	interrupted = "interrupted while waiting; "
	noAttempt   = "no attempt left"
)

// PauseAfter is recorded as the operator of an automatic pause.
const PauseAfter = "--pause-after"

// HeldBy returns the start of the reason for a run that was skipped because holder held the key.
func HeldBy(holder string) string { return heldBy + holder }

// IsHeld reports whether a reason begins with [HeldBy].
func IsHeld(reason string) bool { return strings.HasPrefix(reason, heldBy) }

// PausedBy returns the start of the reason for a run that was skipped because the key was paused.
func PausedBy(operator string) string { return pausedBy + operator }

// IsPaused reports whether a reason begins with [PausedBy].
func IsPaused(reason string) bool { return strings.HasPrefix(reason, pausedBy) }

// NowPaused adds to an alert's reason that [PauseAfter] has paused the job. The note is never
// stored. examples/hooks/after-failures.sh matches its last three words.
func NowPaused(reason string) string { return withNote(reason, "the job is now "+PausedBy(PauseAfter)) }

// IsNowPaused reports whether reason came from [NowPaused].
func IsNowPaused(reason string) bool { return strings.HasSuffix(reason, NowPaused("")) }

// MaybePaused is like [NowPaused], for a pause that the store has not confirmed.
func MaybePaused(reason string) string {
	return withNote(reason, "the job may now be "+PausedBy(PauseAfter))
}

// ReplacedBy returns part of the reason for a run that was stopped by another run's --replace.
func ReplacedBy(holder string) string { return replacedBy + holder }

// IsReplaced reports whether a reason contains [ReplacedBy].
func IsReplaced(reason string) bool { return strings.Contains(reason, replacedBy) }

// Unlock returns the reason of a stop request that notifies a holder that its lease was unlocked.
func Unlock(why string) string { return unlock + why }

// IsUnlock reports whether reason came from [Unlock].
func IsUnlock(reason string) bool { return strings.HasPrefix(reason, unlock) }

// NewSchedule returns the reason for declining a --catch-up run whose tick predates the store's
// first record of the schedule.
func NewSchedule(tick string) string { return "tick " + tick + newSchedule }

// IsNewSchedule reports whether reason came from [NewSchedule].
func IsNewSchedule(reason string) bool {
	return strings.HasPrefix(reason, "tick ") && strings.HasSuffix(reason, newSchedule)
}

// Interrupted returns the reason for a waiter that was ended by a signal. obstacle describes what
// blocked the waiter.
func Interrupted(obstacle string) string { return interrupted + obstacle }

// Obstacle returns what blocked a run, by removing any [Interrupted] prefix from reason.
func Obstacle(reason string) string { return strings.TrimPrefix(reason, interrupted) }

// The reasons for a refusal during the settling period after an outage. See backends.Caution.
const (
	Unreported = "its lease has run out, but it may still report how the job has ended"
	Unordered  = "the store is back, and the runs that have waited for it are taking their places"
)

// OutOfAttempts returns the start of the reason for a run that was refused because its run id has
// reached the --attempts limit.
func OutOfAttempts(runID string, used, allowed int) string {
	return fmt.Sprintf("run %q has %s (%d of %d used)", runID, noAttempt, used, allowed)
}

// LastAttempt adds to the reason of a failed run that its run id has reached the --attempts limit.
func LastAttempt(reason string) string { return withNote(reason, noAttempt) }

// IsOutOfAttempts reports whether a reason contains [OutOfAttempts], or came from [LastAttempt].
func IsOutOfAttempts(reason string) bool { return strings.Contains(reason, noAttempt) }

// HalfDone returns the end of the reason for a run that was refused after the previous attempt, on
// holder, was interrupted. how describes the interruption.
func HalfDone(holder, how string) string {
	return fmt.Sprintf("the last attempt started on %s and was cut short (%s), so its work may be half done", holder, how)
}

// For returns the reason for a lease that job holds as an additional key.
func For(job string) string { return fmt.Sprintf("for the job %q", job) }

// Needs returns the reason for a run that was refused because an additional key was unavailable.
// The run's own key was free, so its tick must stay owed. The reason therefore begins with neither
// [HeldBy] nor [PausedBy].
func Needs(key, obstacle string) string {
	return fmt.Sprintf("it needs %q, which is %s", key, obstacle)
}

// IsNeeds reports whether reason came from [Needs].
func IsNeeds(reason string) bool { return strings.HasPrefix(reason, `it needs "`) }
