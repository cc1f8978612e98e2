//go:build unix

package guard

import (
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// This file verifies that no process of the job remains after lockrun has died.
//
// At this point the guard has killed every process that it can attribute to the job. A process can
// escape attribution if it has left the job's process group, removed LOCKRUN_OWNER from its
// environment, and lost its parent since the last scan. The guard must not kill an unattributed
// process, which may be unrelated, but must not release the lease while such a process exists
// either.
//
// While lockrun was alive, the job's orphans were reparented to it. When lockrun died, those
// orphans and the guard were all reparented to one process, called the adopter (init or the nearest
// subreaper). Later orphans also go to the adopter. If any job process is alive, at least one child
// of the adopter therefore belongs to the job. Conversely, the job is dead if every child of the
// adopter is shown to have originated outside the job. A different environment, user or cgroup is
// no evidence, because a job process can change all three.
//
// The check reads the kernel's list of the adopter's children instead of scanning /proc. A scan
// takes time, and can miss a chain of workers in which each starts the next and exits. In the
// kernel's list, each worker appears before its predecessor disappears.

// proofTimeout is how long the guard waits for a process to exit if that process might belong to
// the job. For example, the guard of a nested lockrun may still be killing its own job.
const proofTimeout = 2 * time.Second

// proof holds the state needed to verify, after lockrun has died, that no process of the job has
// survived.
type proof struct {
	*job
	self proctable.Process   // the guard process; its parent also inherits the job's orphans
	dead []proctable.Process // siblings of the guard that were already zombies in the previous round
}

// awaitProof waits until all of the job's processes are confirmed dead, and returns true. It
// returns false if boottime.Now reaches limit first. Call it only if j.seesAll() is true.
func (j *job) awaitProof(limit time.Duration) bool {
	p := proof{job: j}
	began := boottime.Now()

	// Require two successful checks. /proc lists children per thread, so a single check can miss
	// children that move to another thread when their parent thread exits.
	for clearRounds := 0; clearRounds < 2; {
		if p.noneFromJob() {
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

// noneFromJob looks for surviving job processes among the guard's siblings, because the guard and
// the job's orphans get the same new parent when lockrun dies. It returns true only if it can rule
// out every sibling. It also kills any sibling whose environment shows that it belongs to the job.
func (p *proof) noneFromJob() bool {
	var found bool
	p.self, found = proctable.Read(syscall.Getpid())
	if !found || p.self.Parent == p.Lockrun {
		return false
	}

	children, exact := proctable.ExactChildren(p.self.Parent)
	if !slices.Contains(children, p.self.PID) { // the list is unreadable, or the guard's parent has died
		return false
	}

	harmless := p.allHarmless(children)
	return exact && harmless && syscall.Getppid() == p.self.Parent
}

// allHarmless reports whether the given processes and their descendants are all certain to be
// either dead or unrelated to the job. It has two side effects: it records zombies in p.dead, and
// kills suspect processes whose environment identifies them as part of the job.
func (p *proof) allHarmless(children []int) bool {
	all := true

	var dead []proctable.Process
	for _, pid := range children {
		child, found := proctable.Read(pid)
		if child.Dead {
			dead = append(dead, child)
		}

		if !found || !p.harmless(child) { // a child that has disappeared is suspect too, because it may have forked before exiting
			all = false
			p.killIfOwned(child)
		}
	}
	p.dead = dead

	return all
}

// harmless reports whether child and all of its descendants are known to be either dead or
// unrelated to the job.
func (p *proof) harmless(child proctable.Process) bool {
	switch {
	case child.PID == p.self.PID:
		return true
	case child.Dead: // a new zombie may have left orphans that were not listed yet, so require that it was dead in the previous round
		return slices.ContainsFunc(p.dead, child.Is)
	}
	return p.isOutsider(child) || p.inOutsidersSession(child) || isGuard(child)
}

// isOutsider reports whether a process is known not to descend from the job.
func (p *proof) isOutsider(other proctable.Process) bool {
	if other.Dead || other.Hidden { // a zombie may be a job process that was just killed; a hidden process cannot be inspected
		return false
	}

	// A live process that started before p.Surveyed cannot belong to the job, because the guard has
	// already killed every job process of that age. Start times are rounded, so add their
	// resolution, proctable.Tick, as a margin.
	old := other.Start+proctable.Tick < p.Surveyed

	// A process in lockrun's process group is not part of the job, which has a separate group. It
	// belongs to lockrun's caller, such as a shell that restarts lockrun in a loop.
	inCallersGroup := other.Group == p.LockrunGroup && other.Session == p.self.Session

	return old || inCallersGroup || p.startedBySystemd(other)
}

// startedBySystemd reports whether systemd started the process directly, for example as a service
// or an ExecStopPost= command. systemd sets SYSTEMD_EXEC_PID to the PID of each process that it
// starts. A job process can inherit the variable, but the value is then an ancestor's PID.
func (p *proof) startedBySystemd(other proctable.Process) bool {
	return other.PID != p.Lockrun && other.HasVariable("SYSTEMD_EXEC_PID="+strconv.Itoa(other.PID))
}

// inOutsidersSession reports whether child is in a session whose leader is unrelated to the job,
// such as the session of another cron job or a login.
//
// Such a child cannot belong to the job. A process can only inherit a session or create a new one,
// so every job process is either in lockrun's session or in a session created by the job.
func (p *proof) inOutsidersSession(child proctable.Process) bool {
	if child.Session == p.self.Session {
		return false
	}

	ancestor, found := proctable.Read(child.Session)
	for found && !p.isOutsider(ancestor) {
		if ancestor.Parent == p.self.Parent { // the guard's parent also inherits the job's orphans, so descent from it proves nothing
			return false
		}
		ancestor, found = proctable.Read(ancestor.Parent)
	}
	return found
}

// killIfOwned kills child if its LOCKRUN_OWNER environment variable identifies it as part of the
// job. This catches processes that are too short-lived for a full scan of /proc to find.
func (p *proof) killIfOwned(child proctable.Process) {
	ownerEnv := OwnerEnv(p.Owner)
	if ownerEnv != "" && child.HasVariable(ownerEnv) {
		child.Signal(syscall.SIGKILL)
	}
}
