//go:build unix

package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// descendants returns the job's live processes, including the command itself. It returns nil if
// /proc is unavailable.
func (t *Tree) descendants() []proctable.Process {
	if !t.seesProcesses {
		return nil
	}

	if seesAll() {
		t.family.Descend(t.self, t.isRoot)
		return t.family.Members
	}

	ownerEnv := guard.OwnerEnv(t.job.Owner)
	matchEnv := !adopts() && ownerEnv != ""
	t.family.Scan(func(p proctable.Process) bool { return t.isRoot(p) || (matchEnv && t.isEscapedOrphan(p, ownerEnv)) })
	return t.family.Members
}

func (t *Tree) isRoot(p proctable.Process) bool {
	// A child in lockrun's own process group is not part of the job: lockrun either started that
	// child for another purpose or inherited it across exec.
	if p.Parent == t.self {
		return p.Group != t.ownGroup && !t.daemons.Has(p.Group) && p.PID != t.guard.pid
	}
	return t.pid != 0 && p.Group == t.pid && t.signalsWholeGroup() // a t.pid of 0 could match init's process group
}

// isEscapedOrphan reports whether p is an orphan of the job that was reparented to init. It looks
// for the environment entry ownerEnv, which all of the job's processes inherit. Hook commands have
// that entry too, so to rule them out, it returns false for any descendant of lockrun.
func (t *Tree) isEscapedOrphan(p proctable.Process, ownerEnv string) bool {
	if p.Start+proctable.Tick < t.startedAt || !p.HasVariable(ownerEnv) {
		return false
	}

	for found := true; found && p.PID != t.self; {
		p, found = proctable.Read(p.Parent)
	}
	return p.PID != t.self
}

// countLeft returns the number of the job's processes that remain after the command has exited.
//
// If lockrun is a subreaper, the job's orphans become its children, so having no such children
// proves that the count is zero. A scan of /proc is less reliable, because it can miss a process
// that forks and then exits.
func (t *Tree) countLeft() int {
	orphans := t.orphans()
	t.groupEnded = t.groupEnded || !groupLives(t.pid)

	switch {
	case !t.seesProcesses:
		return t.countWithoutProc()
	case len(orphans) > 0 || t.signalsWholeGroup():
		return max(1, len(t.descendants()))
	case adopts():
		return 0
	case len(t.descendants()) == 0:
		return len(t.descendants()) // scan again, in case a process forked and exited during the first scan
	}
	return len(t.family.Members)
}

// countWithoutProc returns 1 if any process of the job remains, and 0 otherwise. It is used when
// /proc is unavailable.
func (t *Tree) countWithoutProc() int {
	if !t.groupEnded {
		return 1
	}

	// The command's process group is empty, but processes that left the group may survive as
	// children of lockrun. Detect them by testing whether lockrun has any child.
	//
	// The guard process would count as a child, so kill and reap it first. This is safe because,
	// without /proc, the guard could only kill the group, which is already empty.
	t.dismissGuard()
	t.Close()
	if hasAdopted() {
		return 1
	}
	return 0
}

// watchesGroup reports whether lockrun must poll the command's process group, because it cannot
// reliably find the individual members on this system.
func (t *Tree) watchesGroup() bool { return !t.seesProcesses || !adopts() || proctable.Hides() }

// signalsWholeGroup reports whether to signal the command's process group with kill(-pgid), rather
// than each process individually.
//
// Once the command has been reaped, the group can disappear and an unrelated group can reuse its
// ID. From then on, lockrun uses kill(-pgid) only if it cannot find all of the group's members.
func (t *Tree) signalsWholeGroup() bool { return !t.ended || (!t.groupEnded && t.watchesGroup()) }

// signalGroup sends sig to the command's process group, and reports whether at least one process
// received the signal.
func (t *Tree) signalGroup(sig syscall.Signal) (reached bool) {
	if isTermination(sig) && t.seesProcesses && !adopts() {
		t.family.Scan(t.isRoot) // record the descendants now, before the signal kills their parents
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

// signalTree sends sig to the command's process group and to all descendants outside that group. It
// reports whether at least one process received the signal.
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

// countForbidden returns the number of the job's live processes that lockrun lacks permission to
// signal, and the total number of the job's live processes.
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
