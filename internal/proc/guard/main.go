//go:build unix

// Package guard implements the two helper processes that lockrun starts for a job, by re-executing
// its own binary.
//
// The guard is a watchdog. It kills the job if lockrun dies, or if lockrun is frozen when the lease
// is about to expire. After lockrun dies, the guard can also release the lease; see [CrashOrders].
//
// The gate waits for a command and then becomes the job by calling exec. This lets the guard learn
// the job's PID before the job runs, which is otherwise impossible because Go cannot run code
// between fork and exec.
//
// Both helpers run from this package's init function, before the store client libraries are
// initialised. To preserve that order on Linux, this package must not import os or strings, even
// indirectly. Go would postpone the init function until those imports were initialised, and could
// initialise the client libraries in the meantime.
package guard

import (
	"slices"
	"syscall"
)

// Process names of the guard, which watches the job, and of the gate, which execs the command. The
// names do not contain "lockrun", so that `pkill lockrun` does not kill the guard.
const (
	Name     = "job-guard"
	GateName = "job-gate"
)

// Environment returns the complete environment for the named helper process. The lockrun binary
// acts as that helper only if all of these variables are set, so that a single stray variable
// cannot turn it into a helper.
func Environment(name string) []string {
	return []string{"LOCKRUN_GUARD=" + name, "GOMAXPROCS=1", "GOGC=25"}
}

// The helpers run inside init, which Go always executes on the main thread. That matters because
// the process name and the parent-death signal are attributes of the main thread.
func init() {
	switch env := syscall.Environ(); {
	case isFor(Name, env):
		setName(Name)
		orders := runGuard(Socket(syscall.Stdin))
		if orders == nil {
			syscall.Exit(0)
		}
		orders.apply()
	case isFor(GateName, env):
		setName(GateName)
		runGate()
		syscall.Exit(126)
	}
}

// isFor reports whether env marks this process as the named helper, which is the case if it
// contains every entry of Environment(name). Extra entries are allowed, because macOS adds its own
// variables.
func isFor(name string, env []string) bool {
	return !slices.ContainsFunc(Environment(name), func(v string) bool { return !slices.Contains(env, v) })
}

// SignalSet is a bit mask in which bit N-1 represents signal N.
type SignalSet uint64

// Has reports whether sig is in the set.
func (s SignalSet) Has(sig syscall.Signal) bool { return s&(1<<(sig-1)) != 0 }

// Add puts sig into the set.
func (s *SignalSet) Add(sig syscall.Signal) { *s |= 1 << (sig - 1) }
