package health

import (
	"cmp"

	"github.com/lockrun/lockrun/backends"
)

// Interrupted reports whether something other than the job itself ended the run, so that its work
// may be incomplete.
func Interrupted(r *backends.Record) bool {
	kind := r.Outcome.Kind()
	return kind == backends.KindCutOff || kind == backends.KindStop || r.Outcome == backends.TimedOut || AskedToEnd(r) ||
		(r.Outcome == backends.Failed && Killed(r.ExitCode))
}

// ExitCode returns the exit code that summarises r, or nil. That is the command's own, unless a
// signal made the run fail although the command exited with 0.
func ExitCode(r *backends.Record) *int {
	if !AskedToEnd(r) || r.ExitCode == nil || *r.ExitCode != 0 {
		return r.ExitCode
	}

	// The numbers of other signals depend on the system that recorded the run.
	return new(cmp.Or(map[string]int{"HUP": 129, "INT": 130, "QUIT": 131, "TERM": 143}[r.Signal], 1))
}

// Killed reports whether exitCode, which may be nil, is between 129 and 192. Both lockrun and shells
// use these codes to report that a command died from a signal.
func Killed(exitCode *int) bool { return exitCode != nil && 128 < *exitCode && *exitCode <= 128+64 }
