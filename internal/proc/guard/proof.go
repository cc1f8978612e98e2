//go:build unix

package guard

import (
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// This file proves that nothing is left of the job of a dead lockrun.
//
// The guard has killed all that it can tie to the job. What may be left is a stray: a process that has left the job's group, has
// dropped its LOCKRUN_OWNER, and has lost its parent since the last scan. The guard must not kill on a guess, but it must not
// end the lease beside a stray either.
//
// While lockrun lived, it adopted the job's orphans. At its death they went to the process that has adopted the guard too, and so
// do all later ones. So each living process of the job is a child of that adopter, or descends from one that is the job's too.
// The job is gone if each child of the adopter is shown to be somebody else's. What a child looks like shows nothing, since a
// stray can have any environment, user or cgroup. Only its origin counts.
//
// The kernel's list of the adopter's children is used, and not a scan of /proc. A scan takes time, and misses a chain of workers
// that each start the next and exit. In the list, each appears before the one before it is gone.

// strayPatience is how long a possible stray gets to exit. It may belong to a lockrun inside the job, whose guard is at work.
const strayPatience = 2 * time.Second

// proof is the guard's search for strays.
type proof struct {
	*job
	self proctable.Process   // the guard; its parent is the adopter
	dead []proctable.Process // children of the adopter that had exited before the list was last read
}

// awaitProof reports whether the killed job is proved to be gone by this time of the boot clock. The system must let the guard
// see all, see job.seesAll.
func (j *job) awaitProof(limit time.Duration) bool {
	p := proof{job: j}
	began := boottime.Now()

	// It takes two rounds, because the children of one thread of the adopter move to another if that thread ends.
	for clearRounds := 0; clearRounds < 2; {
		if p.noStray() {
			clearRounds++
			continue
		}

		now := boottime.Now()
		if now >= limit {
			return false
		}
		time.Sleep(min(time.Millisecond+(now-began)/20, time.Second))
	}
	return true
}

// noStray looks once at the adopter's children, and reports whether none can be the job's. It kills those with the job's mark.
func (p *proof) noStray() bool {
	var found bool
	p.self, found = proctable.Read(syscall.Getpid())
	if !found || p.self.Parent == p.Lockrun {
		return false
	}

	children, exact := proctable.ExactChildren(p.self.Parent)
	if !slices.Contains(children, p.self.PID) { // the list cannot be read, or the adopter has died
		return false
	}

	harmless := p.allHarmless(children)
	return exact && harmless && syscall.Getppid() == p.self.Parent
}

// allHarmless reads these children of the adopter. It notes the dead ones, and kills those with the job's mark.
func (p *proof) allHarmless(children []int) bool {
	all := true

	var dead []proctable.Process
	for _, pid := range children {
		child, found := proctable.Read(pid)
		if child.Dead {
			dead = append(dead, child)
		}

		if !found || !p.harmless(child) { // one that has vanished may have left a child
			all = false
			p.killIfMarked(child)
		}
	}
	p.dead = dead

	return all
}

// harmless reports whether a child of the adopter neither works for the job, nor can have a descendant that does.
func (p *proof) harmless(child proctable.Process) bool {
	switch {
	case child.PID == p.self.PID:
		return true
	case child.Dead: // if it was dead before the list was read, its orphans are in the list
		return slices.ContainsFunc(p.dead, child.Is)
	}
	return p.isOutsider(child) || p.inOutsidersSession(child) || isGuard(child)
}

// isOutsider reports whether a process is known not to descend from the job.
func (p *proof) isOutsider(other proctable.Process) bool {
	if other.Dead || other.Hidden { // the guard may just have killed the one, and knows nothing of the other
		return false
	}

	// The last complete scan found each process of the job that was older, and those are dead by now.
	old := other.Start+proctable.Tick < p.Surveyed

	// The job has a group of its own. lockrun's is that of whoever started it, like a shell that restarts it in a loop.
	besideLockrun := other.Group == p.LockrunGroup && other.Session == p.self.Session

	return old || besideLockrun || p.startedBySystemd(other)
}

// startedBySystemd recognises a service, or a unit's ExecStopPost=. systemd gives each process that it starts its own pid in a
// variable. A process of the job can only have inherited the variable, with an ancestor's pid.
func (p *proof) startedBySystemd(other proctable.Process) bool {
	return other.PID != p.Lockrun && other.HasVariable("SYSTEMD_EXEC_PID="+strconv.Itoa(other.PID))
}

// inOutsidersSession recognises the orphan of another cron job or login. No process can join a session: it inherits one, or
// starts its own. So the job's processes are in lockrun's session, or in one whose leader is the job's.
func (p *proof) inOutsidersSession(child proctable.Process) bool {
	if child.Session == p.self.Session {
		return false
	}

	ancestor, found := proctable.Read(child.Session)
	for found && !p.isOutsider(ancestor) {
		if ancestor.Parent == p.self.Parent { // the adopter is an outsider, but its children need not be
			return false
		}
		ancestor, found = proctable.Read(ancestor.Parent)
	}
	return found
}

// killIfMarked catches a process of the job that lives too briefly for a scan.
func (p *proof) killIfMarked(child proctable.Process) {
	mark := Mark(p.Owner)
	if mark != "" && child.HasVariable(mark) {
		child.Signal(syscall.SIGKILL)
	}
}
