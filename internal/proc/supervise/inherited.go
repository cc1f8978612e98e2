//go:build unix

package supervise

import (
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// processState holds the inherited process attributes that the Go runtime or lockrun changes at
// startup.
type processState struct {
	ignored, blocked guard.SignalSet
	closed           int           // bit N is set if standard descriptor N is closed
	slack            time.Duration // timer slack; positive only if lockrun may have changed it
}

// inherited is the state in which lockrun was started. The command is started in the same state.
var inherited = readInherited()

// WasClosed reports whether the standard descriptor fd was closed when lockrun started. Without cgo
// it always returns false, because the Go runtime reopens closed standard descriptors on /dev/null
// before any other Go code runs.
func WasClosed(fd int) bool { return fd >= 0 && inherited.closed&(1<<fd) != 0 }

// InheritedSlack returns the timer slack (see PR_SET_TIMERSLACK in prctl(2)) with which lockrun was
// started, so that it can be restored for child processes.
func InheritedSlack() time.Duration { return inherited.slack }

// signalsFor returns the set of all signals that satisfy the given predicate.
func signalsFor(is func(syscall.Signal) bool) (set guard.SignalSet) {
	for sig := syscall.Signal(1); sig <= guard.LastSignal; sig++ {
		if is(sig) {
			set.Add(sig)
		}
	}
	return set
}
