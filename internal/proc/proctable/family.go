//go:build unix

package proctable

import (
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Family tracks a set of processes and their descendants across scans. A process remains a member
// after its parent dies.
type Family struct {
	Members []Process // processes that were alive at the last scan
}

// Scan reads every process on the host. It removes dead processes from f.Members, adds the
// processes for which isRoot is true, and then adds the descendants of all members.
func (f *Family) Scan(isRoot func(Process) bool) {
	known := make(map[int]Process, len(f.Members))
	for _, p := range f.Members {
		known[p.PID] = p
	}

	f.Members = treesIn(living(all(f.Members)), func(p Process) bool {
		old, seen := known[p.PID]
		return (seen && p.Is(old)) || isRoot(p)
	})
}

// Descend is a faster alternative to Scan. It updates f.Members by reading only the descendants of
// the process `subreaper`, instead of every process on the host. It requires that:
//   - every process for which isRoot is true is a child of subreaper,
//   - orphans are reparented to subreaper, and
//   - [SeesAll] is true.
//
// complete is true if Descend is certain to have found every member that started before the call.
// It can be false if many processes exit during the walk.
func (f *Family) Descend(subreaper int, isRoot func(Process) bool) (complete bool) {
	d := descent{began: boottime.Now(), seen: map[int]bool{}, complete: true}

	for _, known := range f.Members { // keep known members even if the subreaper dies during the walk
		d.visit(known.PID, known.Is)
	}
	d.visitChildren(subreaper, isRoot)

	f.Members = d.members
	return d.complete
}

// descent holds the state of one call to Descend.
type descent struct {
	began    time.Duration
	seen     map[int]bool // PIDs already accepted or found to have exited
	members  []Process
	complete bool
}

// visit adds the process pid and its descendants to d.members, if accept returns true for the
// process.
//
// reread is true if the process or one of its descendants may have exited during the walk. The
// caller must then list the children of pid's parent again, because orphans may have been
// reparented to that parent.
func (d *descent) visit(pid int, accept func(Process) bool) (reread bool) {
	if d.seen[pid] {
		return false
	}

	p, found := Read(pid)
	if p.Hidden { // a security module hides this process, so its children cannot be listed
		d.complete = false
	}
	if found && !accept(p) {
		return false
	}

	d.seen[pid] = true
	if !found || p.Dead {
		return true
	}

	d.members = append(d.members, p)
	if p.Start > d.began { // skip the children of new processes, or a job that keeps forking could prolong the walk forever
		return false
	}

	d.visitChildren(pid, func(Process) bool { return true })
	return true
}

// visitChildren visits the children of parent. A descendant that is orphaned during the walk can
// become a new child of parent, so the list of children is reread until it stops changing.
//
// Even an empty list is read twice, because /proc lists children per thread, and one read can miss
// a child that moves from an exiting thread to another thread.
func (d *descent) visitChildren(parent int, accept func(Process) bool) {
	const maxReads = 8

	for reads := 1; reads <= maxReads; reads++ {
		children, settled := ExactChildren(parent)
		for _, child := range children {
			if d.visit(child, accept) {
				settled = false
			}
		}

		if settled && reads > 1 {
			return
		}
	}
	d.complete = false
}

// Trees returns the living processes for which isRoot is true, and their descendants.
func Trees(isRoot func(Process) bool) []Process { return treesIn(Living(), isRoot) }

func treesIn(table []Process, isRoot func(Process) bool) []Process {
	var members, others []Process
	found := map[int]bool{}

	for _, p := range table {
		if isRoot(p) {
			members = append(members, p)
			found[p.PID] = true
		} else {
			others = append(others, p)
		}
	}

	for before := 0; before < len(members); {
		before = len(members)
		for _, p := range others {
			if found[p.Parent] && !found[p.PID] {
				members = append(members, p)
				found[p.PID] = true
			}
		}
	}
	return members
}
