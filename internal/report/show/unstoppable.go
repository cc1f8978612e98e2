package show

import "fmt"

// Unstoppable explains a holder that does not look for requests to stop.
func (a Adviser) Unstoppable(key, holder string, token int64) string {
	return fmt.Sprintf("%q is held on %s by a script, or by a lockrun too old to obey a stop; end it there first", key, holder) +
		Then("; if its lock stays, break that", a.Unlock(key, token))
}
