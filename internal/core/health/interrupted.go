package health

import "github.com/lockrun/lockrun/backends"

// Interrupted reports whether something other than the job itself ended the run, so that its work
// may be incomplete.
func Interrupted(r *backends.Record) bool {
	kind := r.Outcome.Kind()
	return kind == backends.KindCutOff || kind == backends.KindStop || r.Outcome == backends.TimedOut || AskedToEnd(r)
}
