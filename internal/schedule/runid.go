package schedule

import (
	"strings"
	"time"
)

// RunID returns the run id of a tick.
func RunID(tick time.Time) string { return tick.UTC().Format(time.RFC3339) }

// ParseTime parses a run id in any spelling of RFC 3339, which includes lower case and a space
// instead of the T. It returns the zero time and false unless the year is between 1970 and 9999.
func ParseTime(id string) (_ time.Time, ok bool) {
	t, err := time.Parse(time.RFC3339, strings.Replace(strings.ToUpper(id), " ", "T", 1))
	if err != nil || t.Unix() < 0 || t.UTC().Year() > 9999 {
		return time.Time{}, false
	}
	return t, true
}

// ParseTick is like ParseTime, but accepts only the spelling of [RunID]. To a store, any other
// spelling is a different run id.
func ParseTick(id string) (_ time.Time, ok bool) {
	t, ok := ParseTime(id)
	return t, ok && RunID(t) == id
}
