package health

import "github.com/lockrun/lockrun/backends"

// Interrupted reports whether something other than the job itself ended the run, so that its work
// may be incomplete.
func Interrupted(r *backends.Record) bool {
	kind := r.Outcome.Kind()
	return kind == backends.KindCutOff || kind == backends.KindStop || r.Outcome == backends.TimedOut || AskedToEnd(r) ||
		(r.Outcome == backends.Failed && Killed(r.ExitCode))
}

// Killed reports whether exitCode, which may be nil, is between 129 and 192. Both lockrun and shells
// use these codes to report that a command died from a signal.
func Killed(exitCode *int) bool { return exitCode != nil && 128 < *exitCode && *exitCode <= 128+64 }
