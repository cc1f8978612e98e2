//go:build unix

package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proctable"
)

// descendants are the living processes of the tree, the command included. Without /proc it finds none.
func (t *Tree) descendants() []proctable.Process {
	if !t.seesProcesses {
		return nil
	}

	// Children in lockrun's own group were started by lockrun, or before it; they are not part of the job.
	return proctable.Trees(func(p proctable.Process) bool {
		return p.Parent == t.self && p.Group != t.ownGroup && p.PID != t.guard.pid
	})
}

// countLeft counts the descendants that outlive the command. We are a subreaper, so without children we have no
// descendants. A scan of /proc alone could miss a process that forks and exits during the scan.
func (t *Tree) countLeft() int {
	if !t.seesProcesses {
		return t.countBlind()
	}
	if len(t.orphans()) == 0 {
		return 0
	}
	return max(1, len(t.descendants()))
}

// countBlind works without /proc, and counts only to one.
func (t *Tree) countBlind() int {
	for pid := 1; pid > 0; {
		pid, _ = wait4(-t.pid, nil, unix.WNOHANG)
	}

	t.groupEnded = t.groupEnded || unix.Kill(-t.pid, 0) == unix.ESRCH
	if !t.groupEnded {
		return 1
	}

	// The guard knows only the group. Once it is gone, any remaining child belongs to the job.
	t.dismissGuard()
	t.Close()
	if hasAdopted() {
		return 1
	}
	return 0
}

// signalsWholeGroup reports whether the command's group is signalled by its number. That number may be reused once the
// command is reaped and the group is empty, so members are then signalled one by one if they can be found.
func (t *Tree) signalsWholeGroup() bool { return !t.ended || !t.seesProcesses && !t.groupEnded }

// signalGroup signals the command's group, or what is left of it.
func (t *Tree) signalGroup(sig syscall.Signal) {
	if t.signalsWholeGroup() {
		err := unix.Kill(-t.pid, sig)
		if err == unix.ESRCH && !t.ended { // the command has joined another group
			unix.Kill(t.pid, sig)
		}
		return
	}

	for _, p := range t.descendants() {
		if p.Group == t.pid {
			p.Signal(sig)
		}
	}
}

// signalTree signals the group, and then the processes that have left it.
func (t *Tree) signalTree(sig syscall.Signal) {
	whole := t.signalsWholeGroup()
	if whole {
		t.signalGroup(sig)
	}

	for _, p := range t.descendants() {
		if !whole || p.Group != t.pid {
			p.Signal(sig)
		}
	}
}

// countForbidden counts the living processes of the tree, and those that lockrun may not signal.
func (t *Tree) countForbidden() (forbidden, all int) {
	if !t.seesProcesses && !t.ended && unix.Kill(t.pid, 0) == unix.EPERM {
		return 1, 1
	}

	left := t.descendants()
	for _, p := range left {
		if p.Signal(0) == unix.EPERM {
			forbidden++
		}
	}
	return forbidden, len(left)
}
