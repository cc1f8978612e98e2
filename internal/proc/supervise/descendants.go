//go:build unix

package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// descendants are the living processes of the tree, the command included. Without /proc it finds none.
func (t *Tree) descendants() []proctable.Process {
	if !t.seesProcesses {
		return nil
	}

	if seesAll() {
		t.family.Descend(t.self, t.isRoot)
		return t.family.Members
	}

	mark := guard.Mark(t.job.Owner)
	goesByMark := !adopts() && mark != ""
	t.family.Scan(func(p proctable.Process) bool { return t.isRoot(p) || (goesByMark && t.isStray(p, mark)) })
	return t.family.Members
}

func (t *Tree) isRoot(p proctable.Process) bool {
	// Children in lockrun's own group were started by lockrun, or before it; they are not part of the job.
	if p.Parent == t.self {
		return p.Group != t.ownGroup && !t.daemons.Has(p.Group) && p.PID != t.guard.pid
	}
	return t.pid != 0 && p.Group == t.pid && t.signalsWholeGroup() // init may be in group 0
}

// isStray recognises an orphan of the job that init has adopted. A hook has the mark too, but still descends from lockrun.
func (t *Tree) isStray(p proctable.Process, mark string) bool {
	if p.Start+proctable.Tick < t.startedAt || !p.HasVariable(mark) {
		return false
	}

	for found := true; found && p.PID != t.self; {
		p, found = proctable.Read(p.Parent)
	}
	return p.PID != t.self
}

// countLeft counts the descendants that outlive the command. A subreaper without children has no descendants. That is
// safer than a scan of /proc, which could miss a process that forks and exits during the scan.
func (t *Tree) countLeft() int {
	orphans := t.orphans()
	t.groupEnded = t.groupEnded || !groupLives(t.pid)

	switch {
	case !t.seesProcesses:
		return t.countBlind()
	case len(orphans) > 0 || t.signalsWholeGroup():
		return max(1, len(t.descendants()))
	case adopts():
		return 0
	case len(t.descendants()) == 0:
		return len(t.descendants()) // the first scan may have missed the child of one that exited
	}
	return len(t.family.Members)
}

// countBlind works without /proc, and counts only to one.
func (t *Tree) countBlind() int {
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

// watchesGroup reports whether lockrun may fail to find a member of the command's group, and so has to poll the group.
func (t *Tree) watchesGroup() bool { return !t.seesProcesses || !adopts() || proctable.Hides() }

// signalsWholeGroup reports whether the command's group is signalled by its number. That number may be reused once the
// command is reaped and the group is empty, so members are then signalled one by one if all can be found.
func (t *Tree) signalsWholeGroup() bool { return !t.ended || (!t.groupEnded && t.watchesGroup()) }

// signalGroup signals the command's group, or what is left of it. It reports whether any process has got the signal.
func (t *Tree) signalGroup(sig syscall.Signal) (reached bool) {
	if asksStop(sig) && t.seesProcesses && !adopts() {
		t.family.Scan(t.isRoot) // a dead parent would no longer lead to its children
	}

	if t.signalsWholeGroup() {
		err := unix.Kill(-t.pid, sig)
		if err == unix.ESRCH && !t.ended { // the command has joined another group
			err = unix.Kill(t.pid, sig)
		}
		return err == nil
	}

	for _, p := range t.descendants() {
		if p.Group == t.pid {
			err := p.Signal(sig)
			reached = reached || err == nil
		}
	}
	return reached
}

// signalTree is signalGroup for the group, and then for the processes that have left it.
func (t *Tree) signalTree(sig syscall.Signal) (reached bool) {
	whole := t.signalsWholeGroup()
	if whole {
		reached = t.signalGroup(sig)
	}

	for _, p := range t.descendants() {
		if !whole || p.Group != t.pid {
			err := p.Signal(sig)
			reached = reached || err == nil
		}
	}
	return reached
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
