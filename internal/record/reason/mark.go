package reason

import "strings"

const (
	marked = "marked as done"
	undone = "undone: "
)

// Marked returns the reason for a success that an operator recorded with "lockrun done". why may be
// empty.
func Marked(why string) string { return strings.TrimSuffix(marked+": "+why, ": ") }

// IsMarked reports whether reason came from [Marked], even if it was later passed to [Undone].
func IsMarked(reason string) bool {
	return strings.HasPrefix(strings.TrimPrefix(reason, undone), marked)
}

// Undone amends a [Marked] reason to show that "lockrun forget" revoked the mark.
func Undone(reason string) string { return undone + reason }

// IsUndone reports whether reason came from [Undone].
func IsUndone(reason string) bool { return strings.HasPrefix(reason, undone+marked) }
