//go:build unix && (!linux || !cgo || portable)

package supervise

import "github.com/lockrun/lockrun/internal/proc/guard"

// readInherited returns the part of the inherited state that is still visible after the Go runtime
// has started. An inherited SIG_IGN is visible only for SIGHUP, SIGINT and, on Linux, the job
// control signals.
func readInherited() processState {
	return processState{ignored: signalsFor(guard.Ignored), blocked: guard.Blocked()}
}
