package reason

import "strings"

const laterPause = "; this pause began after the tick"

// LaterPause extends the reason of a late --catch-up run that was refused by a pause that began
// after the run's tick. Such a refusal does not cancel the tick.
func LaterPause(reason string) string { return reason + laterPause }

// IsLaterPause reports whether reason came from [LaterPause].
func IsLaterPause(reason string) bool { return strings.HasSuffix(reason, laterPause) }
