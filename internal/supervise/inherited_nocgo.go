//go:build unix && (!linux || !cgo || portable)

package supervise

import (
	"syscall"

	"github.com/lockrun/lockrun/internal/guard"
)

// readInherited sees only what Go's runtime has left alone. Of the ignored signals those are HUP, INT and the signals
// of job control.
func readInherited() processState {
	state := processState{blocked: guard.Blocked()}
	for sig := syscall.Signal(1); sig <= guard.LastSignal; sig++ {
		if guard.Ignored(sig) {
			state.ignored.Add(sig)
		}
	}
	return state
}
