package waiting

import "time"

// ExtendTimeout adds d, which was spent on DNS lookups, to the timeout that the run's current requests share. It does not change
// how long the run waits for its key or for its store.
func (s *Seen) ExtendTimeout(d time.Duration) { s.wokeAt += d }
