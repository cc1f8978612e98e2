//go:build unix

package supervise

import (
	"slices"
	"sync/atomic"

	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// With --catch-up, one lockrun process runs several jobs in sequence. A daemon started by an
// earlier job is reparented to lockrun, and could be mistaken for an orphan of the current job.
// lockrun therefore records the daemons' process groups and excludes those groups from later jobs.
// Matching by group also excludes orphans that a daemon creates later.

// leftDaemons is set once any job has left background processes running. While it is false,
// findDaemons skips the scan of /proc.
var leftDaemons atomic.Bool

// NoteDaemon makes later jobs exclude a child that lockrun has started in a new process group.
func NoteDaemon() { leftDaemons.Store(true) }

// findDaemons records in t.daemons the process groups that earlier --catch-up jobs left running, so
// that they are not mistaken for part of this job. It ignores the PIDs in `helpers`. Call it before
// the command starts.
func (t *Tree) findDaemons(helpers ...int) {
	if !leftDaemons.Load() || !t.seesProcesses {
		return
	}

	t.daemons = proctable.GroupsOf(proctable.Trees(func(p proctable.Process) bool {
		return p.Parent == t.self && p.Group != t.ownGroup && !slices.Contains(helpers, p.PID)
	}))
}
