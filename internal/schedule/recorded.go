package schedule

import "sync"

// recorded caches the results of Recorded, because many keys share a schedule and loading a zone
// reads a file.
var recorded sync.Map

// Recorded parses the schedule stored with a run, and returns nil if this host cannot parse it. An
// empty zone means the host's zone.
func Recorded(expr, zone string) *Schedule {
	key := [2]string{expr, zone}
	if known, ok := recorded.Load(key); ok {
		return known.(*Schedule)
	}

	s, _ := ParseIn(expr, zone) // s is nil on error
	if zone != "" {
		recorded.Store(key, s)
	}

	return s
}

// SameTicks reports whether two expressions, each interpreted in its own zone, have the same ticks.
func SameTicks(exprA, zoneA, exprB, zoneB string) bool {
	return (exprA == exprB || Same(exprA, exprB)) && SameZone(zoneA, zoneB)
}
