//go:build unix

package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// maxGuardDeaths limits how often the guard process is restarted if it keeps dying.
const maxGuardDeaths = 10

// assign sends the job's details to the guard (watchdog) process g, which then starts watching the
// job.
func (t *Tree) assign(g helper) {
	a := guard.Assignment{Lockrun: t.self, LockrunGroup: t.ownGroup, Owner: t.job.Owner, Adopts: adopts(), Surveyed: t.startedAt}
	a.Daemons = t.daemons
	if t.signalsWholeGroup() {
		a.Command = t.pid
	}
	for _, f := range t.job.Keep {
		a.Keep = append(a.Keep, int(f.Fd()))
	}

	unix.SetNonblock(int(g.Socket), true) // a frozen guard must not block lockrun
	err := g.Assign(a)
	if err != nil && err != unix.EPIPE { // EPIPE means that the guard died, and t.reap will restart it
		g.discard()
		t.warnUnguarded(err)
		return
	}

	t.guard = g
	if t.workers.active {
		t.tellGuardOfWorkers()
	}
	t.deadline.attach(g)
}

const unguarded = "cannot start the guard (watchdog) process: %v; if lockrun is killed or frozen, the job may outlive its lease"

func (t *Tree) warnUnguarded(cause error) { t.warnf(unguarded, cause) }

// notifyGuard sends a message to the guard process, if one is running. It never blocks.
func (t *Tree) notifyGuard(kind guard.Kind) {
	if t.guard.pid != 0 {
		t.guard.Send(kind, 0)
	}
}

// reportLingering notifies the guard (watchdog) process that the command has exited but has left
// background processes running.
//
// After the command has exited, its process group can disappear and an unrelated group can reuse
// the ID. When lockrun stops signalling the group by that ID, reportLingering makes the guard
// forget the ID, so that the guard cannot kill unrelated processes.
func (t *Tree) reportLingering() {
	switch {
	case !t.groupIDReusable && !t.signalsWholeGroup():
		t.groupIDReusable = true
		t.notifyGuard(guard.CommandEnded)
	case !t.lingering:
		t.notifyGuard(guard.Scan)
	}
	t.lingering = true
}

// replaceGuard starts a new guard process after the previous guard has died. It does not wait for
// the new guard to become ready, because waiting could delay killing the job.
func (t *Tree) replaceGuard(status syscall.WaitStatus) {
	t.dropGuard()

	t.guardDeaths++
	if t.guardDeaths >= maxGuardDeaths {
		t.warnf("the guard (watchdog) process keeps dying and will not be restarted; if lockrun is killed too, the command's children may keep running")
		return
	}
	if status.Signaled() {
		t.warnf("the guard (watchdog) process was killed; restarting it")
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

// retireGuard is called when the job has finished or failed to start. It kills the guard process,
// unless the guard is still needed to release the lease should lockrun crash. In that case the
// guard only stops watching the job.
func (t *Tree) retireGuard() {
	t.deadline.attach(helper{})

	hasOrders := t.guard.pid != 0 && t.starter.currentCrashOrders() != nil
	if !hasOrders || t.guard.Send(guard.Retire, 0) != nil {
		t.dismissGuard()
	}

	t.starter.retire(t.guard)
	t.guard = helper{}
}

// dismissGuard kills the guard (watchdog) process. Close reaps the guard later, so that waiting for
// it does not delay the release of the lease.
//
// The StandDown message is sent first, in case lockrun dies before killing the guard. The message
// makes the guard exit without killing the job's processes.
func (t *Tree) dismissGuard() {
	if t.guard.pid == 0 {
		return
	}

	t.notifyGuard(guard.StandDown)
	unix.Kill(t.guard.pid, unix.SIGKILL)
	t.dismissed = t.guard.pid
	t.dropGuard()
}
