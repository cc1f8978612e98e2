package reason

import "strings"

const (
	marked = "marked as done"
	undone = "undone: "

	moved      = "the job has moved"
	repetition = moved + ", and this tick repeats the tick "
)

// Marked returns the reason for a success that an operator recorded with "lockrun done". why may be
// empty.
func Marked(why string) string { return strings.TrimSuffix(marked+": "+why, ": ") }

// IsMarked reports whether reason came from [Marked], even if it was later passed to [Undone].
func IsMarked(reason string) bool {
	return strings.HasPrefix(strings.TrimPrefix(reason, undone), marked)
}

// IsMarkedByMove reports whether reason is that of a mark that lockrun 1.10.0 made for a job that had
// moved, even if it was later passed to [Undone]. All other marks are made by operators.
func IsMarkedByMove(reason string) bool {
	return strings.HasPrefix(strings.TrimPrefix(reason, undone), Marked(moved))
}

// IsRepetition reports whether reason is that of a mark that lockrun 1.10.0 made when it refused a
// moved job's tick.
func IsRepetition(reason string) bool { return strings.HasPrefix(reason, Marked(repetition)) }

// Undone amends a [Marked] reason to show that "lockrun forget" revoked the mark.
func Undone(reason string) string { return undone + reason }

// IsUndone reports whether reason came from [Undone].
func IsUndone(reason string) bool { return strings.HasPrefix(reason, undone+marked) }
