//go:build unix

package supervise

import (
	"slices"
	"sync/atomic"

	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// With --catch-up, one lockrun runs several jobs. A daemon that one of them has left stays a child of lockrun, and so looks
// like an orphan of the next. Its process group tells them apart, and also covers the orphans that the daemon has later.

// leftDaemons is set once a job of this process has left something running. Until then, nothing has to be looked for.
var leftDaemons atomic.Bool

// findDaemons notes the groups of what earlier jobs have left. Call it before the command runs.
func (t *Tree) findDaemons(helpers ...int) {
	if !leftDaemons.Load() || !t.seesProcesses {
		return
	}

	t.daemons = proctable.GroupsOf(proctable.Trees(func(p proctable.Process) bool {
		return p.Parent == t.self && p.Group != t.ownGroup && !slices.Contains(helpers, p.PID)
	}))
}
