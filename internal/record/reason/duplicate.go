package reason

import "strings"

// Duplicate is the phrase that marks a run whose job another run overlapped or repeated.
const Duplicate = "duplicate: another run started before this run had released the lock"

// WithDuplicate adds [Duplicate] to a reason that lacks it. The note of [WithNoOutput] stays last,
// because it ends with a file name.
func WithDuplicate(reason string) string {
	if IsDuplicate(reason) {
		return reason
	}

	before, destination, silent := CutNoOutput(reason)
	reason = strings.TrimPrefix(before+"; "+Duplicate, "; ")
	if silent {
		return WithNoOutput(reason, destination)
	}
	return reason
}

// IsDuplicate reports whether a reason contains [Duplicate].
func IsDuplicate(reason string) bool { return strings.Contains(reason, Duplicate) }
