package waiting

import "time"

// ExtendTimeout gives the current request more time, so that slow DNS is not mistaken for a slow
// store. It advances s.wokeAt, the start of the timeout, by d, the time spent on DNS lookups.
// Limits such as --wait are not extended.
func (s *Seen) ExtendTimeout(d time.Duration) { s.wokeAt += d }
