//go:build unix

package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// maxGuardDeaths bounds the attempts on a system where no guard can live.
const maxGuardDeaths = 10

// assign makes g the guard of this tree.
func (t *Tree) assign(g helper) {
	a := guard.Assignment{Lockrun: t.self, LockrunGroup: t.ownGroup, Owner: t.job.Owner, Adopts: adopts(), Surveyed: t.startedAt}
	a.Daemons = t.daemons
	if t.signalsWholeGroup() {
		a.Command = t.pid
	}
	for _, f := range t.job.Keep {
		a.Keep = append(a.Keep, int(f.Fd()))
	}

	unix.SetNonblock(int(g.Socket), true) // a frozen guard must not hold up lockrun
	err := g.Assign(a)
	if err != nil && err != unix.EPIPE { // reap replaces a dead guard
		g.discard()
		t.warnUnguarded(err)
		return
	}

	t.guard = g
	t.deadline.attach(g)
}

const unguarded = "no guard could be started (%v): if lockrun is killed or frozen, the job may outlive its lease"

func (t *Tree) warnUnguarded(cause error) { t.warnf(unguarded, cause) }

// tellGuard never blocks.
func (t *Tree) tellGuard(kind guard.Kind) {
	if t.guard.pid != 0 {
		t.guard.Send(kind, 0)
	}
}

// reportLingering tells the guard that processes have outlived the command, and when to stop using the group's number.
func (t *Tree) reportLingering() {
	switch {
	case !t.numberFree && !t.signalsWholeGroup():
		t.numberFree = true
		t.tellGuard(guard.CommandEnded)
	case !t.lingering:
		t.tellGuard(guard.Scan)
	}
	t.lingering = true
}

// replaceGuard starts another guard after one has died. It does not wait for it, because that could delay a kill.
func (t *Tree) replaceGuard(status syscall.WaitStatus) {
	t.dropGuard()

	t.guardDeaths++
	if t.guardDeaths >= maxGuardDeaths {
		t.warnf("the guard keeps dying: if lockrun is killed too, the command's children may keep running")
		return
	}
	if status.Signaled() {
		t.warnf("the guard was killed; starting another")
	}

	g, err := startGuard(t.starter.currentCrashOrders())
	if err != nil {
		t.warnUnguarded(err)
		return
	}
	t.assign(g)
}

func (t *Tree) dropGuard() {
	t.deadline.attach(helper{})
	t.guard.hangUp()
	t.guard = helper{}
}

// retireGuard is for a job that is gone, or was never started. The guard stays only if it has crash orders.
func (t *Tree) retireGuard() {
	t.deadline.attach(helper{})

	hasOrders := t.guard.pid != 0 && t.starter.currentCrashOrders() != nil
	if !hasOrders || t.guard.Send(guard.Retire, 0) != nil {
		t.dismissGuard()
	}

	t.starter.retire(t.guard)
	t.guard = helper{}
}

// dismissGuard kills the guard. Close reaps it later, so the release need not wait. The message covers the case that
// lockrun is killed between the two steps.
func (t *Tree) dismissGuard() {
	if t.guard.pid == 0 {
		return
	}

	t.tellGuard(guard.StandDown)
	unix.Kill(t.guard.pid, unix.SIGKILL)
	t.dismissed = t.guard.pid
	t.dropGuard()
}
