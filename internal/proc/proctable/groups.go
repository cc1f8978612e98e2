//go:build unix

package proctable

import (
	"slices"
	"syscall"
)

// Groups is a set of process group IDs.
type Groups []int

// GroupsOf returns the process group IDs of processes. It also includes their PIDs, because a
// process that later daemonises creates a new group whose ID equals its PID.
func GroupsOf(processes []Process) (groups Groups) {
	for _, p := range processes {
		groups = append(groups, p.Group, p.PID)
	}

	slices.Sort(groups)
	return slices.Compact(groups)
}

// Has reports whether g contains group.
func (g Groups) Has(group int) bool { return slices.Contains(g, group) }

// DropUnused removes the IDs that no longer belong to any process or process group, because the
// kernel may reuse those IDs for unrelated processes.
func (g *Groups) DropUnused() {
	*g = slices.DeleteFunc(*g, func(number int) bool {
		return syscall.Kill(number, 0) == syscall.ESRCH && syscall.Kill(-number, 0) == syscall.ESRCH
	})
}
