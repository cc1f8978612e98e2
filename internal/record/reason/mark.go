package reason

import "strings"

const (
	marked = "marked as done"
	undone = "undone: "
)

// Marked is the reason of a success that an operator has declared with lockrun done. why may be "".
func Marked(why string) string { return strings.TrimSuffix(marked+": "+why, ": ") }

// IsMarked reports whether a reason is that of [Marked], also if it was [Undone].
func IsMarked(reason string) bool {
	return strings.HasPrefix(strings.TrimPrefix(reason, undone), marked)
}

// Undone adds to the reason of [Marked] that lockrun forget has taken the mark back.
func Undone(reason string) string { return undone + reason }

// IsUndone reports whether a reason is that of [Undone].
func IsUndone(reason string) bool { return strings.HasPrefix(reason, undone+marked) }
