package reason

import "strings"

// Duplicate is the phrase that marks a run whose job another run overlapped or repeated.
const Duplicate = "duplicate: another run started before this run had released the lock"

const acknowledgedBy = "duplicate acknowledged by "

// WithDuplicate adds [Duplicate] to a reason that lacks it.
func WithDuplicate(reason string) string {
	if IsDuplicate(reason) {
		return reason
	}
	return withNote(reason, Duplicate)
}

// IsDuplicate reports whether a reason contains [Duplicate].
func IsDuplicate(reason string) bool { return strings.Contains(reason, Duplicate) }

// Acknowledged adds to a reason that operator has examined the run's duplicate. why may be empty.
func Acknowledged(reason, operator, why string) string {
	return withNote(reason, strings.TrimSuffix(acknowledgedBy+operator+": "+why, ": "))
}

// IsAcknowledged reports whether reason came from [Acknowledged].
func IsAcknowledged(reason string) bool { return strings.Contains(reason, acknowledgedBy) }
