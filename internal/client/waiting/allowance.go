package waiting

import "time"

// ExtendTimeout extends the current request timeout by d, the time spent on DNS lookups, so that slow DNS does not count
// against the store. The timeout is measured from s.wokeAt. Limits on waiting, such as --wait, are not affected.
func (s *Seen) ExtendTimeout(d time.Duration) { s.wokeAt += d }
