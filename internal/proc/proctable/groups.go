//go:build unix

package proctable

import (
	"slices"
	"syscall"
)

// Groups are the numbers of process groups.
type Groups []int

// GroupsOf returns the groups that these processes are in, and those that they may still found. A daemon does so as it
// detaches itself, and its new group has the number of its pid.
func GroupsOf(processes []Process) (groups Groups) {
	for _, p := range processes {
		groups = append(groups, p.Group, p.PID)
	}

	slices.Sort(groups)
	return slices.Compact(groups)
}

// Has reports whether a group is among them.
func (g Groups) Has(group int) bool { return slices.Contains(g, group) }

// DropUnused removes the numbers that no group or process has any longer, because the kernel may give those to others.
func (g *Groups) DropUnused() {
	*g = slices.DeleteFunc(*g, func(number int) bool {
		return syscall.Kill(number, 0) == syscall.ESRCH && syscall.Kill(-number, 0) == syscall.ESRCH
	})
}
