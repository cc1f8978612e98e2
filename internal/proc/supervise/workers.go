//go:build unix

package supervise

import (
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// With the Auto policy, lockrun waits for the processes that outlive the command if they look like
// workers, which continue the job, rather than daemons, which are meant to keep running.
//
// That is a guess, so lockrun never kills them merely because it must stop waiting. It ends them
// only if somebody asks it to end the job, or if it dies.

// longestWorkerWait limits how long an unrecognised daemon can hold the lease. Tests shorten it.
var longestWorkerWait = time.Hour

// workerNoticeDelay is how long lockrun waits for workers before it says so.
const workerNoticeDelay = 2 * time.Second

// passivePrograms do no work of their own. Scripts leave them behind as timers and log filters.
var passivePrograms = []string{"sleep", "tail", "tee", "cat", "logger"}

// workerWait is the state of the wait for workers.
type workerWait struct {
	active    bool
	announced bool
}

// awaitsWorkers reports whether to keep waiting for the processes that have outlived the command.
func (t *Tree) awaitsWorkers(now time.Duration) bool {
	if t.job.Descendants != Auto || t.self == 1 {
		return false
	}

	worker, found := t.findWorker()
	if !found {
		return false
	}

	if limit := t.workerLimit(now); limit != "" {
		t.warnf("%s, so lockrun no longer waits for %s, which the command left in the background; "+
			"it keeps running without the lock", limit, worker)
		if t.tty.suspended { // Ctrl-Z has stopped the workers, and nobody else would resume them
			t.resume()
		}
		return false
	}

	if !t.workers.active {
		t.workers.active = true
		t.tellGuardOfWorkers()
		t.tty.giveBack() // a shell's background processes ignore Ctrl-C, so it must reach lockrun
		t.wake()         // a stop request may already be pending
	}
	if !t.workers.announced && now >= t.endedAt+workerNoticeDelay && t.job.Progress != nil {
		t.workers.announced = true
		t.job.Progress(fmt.Sprintf("the command has exited; waiting for %s, which it left in the background", worker))
	}
	return true
}

// workerLimit returns the reason why the wait for workers must end, or "".
func (t *Tree) workerLimit(now time.Duration) string {
	term, _ := t.deadline.get()

	switch {
	case now >= term || t.lost.Load() || t.unleased.Load():
		return "the lease is lost"
	case t.timeoutAt > 0 && now >= t.timeoutAt:
		return "--timeout has passed"
	case now >= t.endedAt+longestWorkerWait:
		return "an hour has passed"
	}
	return ""
}

// nextWorkerCheck returns when to inspect the workers again. Checks are frequent at first, because
// a process that has just been forked has yet to detach or to execute its program.
func (t *Tree) nextWorkerCheck(now time.Duration) time.Duration {
	if !t.workers.active {
		return never
	}
	return now + max((now-t.endedAt)/4, 5*time.Millisecond)
}

// endWorkerWait makes the workers an ordinary part of the job, because the job is being ended.
func (t *Tree) endWorkerWait() {
	if t.workers.active {
		t.workers.active = false
		t.tellGuardOfWorkers()
	}
}

// tellGuardOfWorkers suspends or resumes the guard's enforcement of the deadline.
func (t *Tree) tellGuardOfWorkers() {
	if t.workers.active {
		t.notifyGuard(guard.Spare)
	} else {
		t.notifyGuard(guard.Enforce)
	}
}

// findWorker describes one of the remaining processes that does work. It finds none if any of the
// processes may be a daemon, because the others could be that daemon's helpers.
func (t *Tree) findWorker() (description string, found bool) {
	left := t.descendants()
	if len(left) == 0 && seesAll() {
		return "a process", true // it forked and exited during the scan
	}
	if mayIncludeDaemon(left) {
		return "", false
	}

	for _, p := range left {
		if name := p.Name(); !slices.Contains(passivePrograms, name) {
			return fmt.Sprintf("%q (PID %d)", name, p.PID), true
		}
	}
	return "", false
}

// mayIncludeDaemon reports whether any of the processes has its own session, ignores SIGHUP,
// listens on a socket, or cannot be inspected.
func mayIncludeDaemon(processes []proctable.Process) bool {
	session, _ := unix.Getsid(0)

	var sockets []int
	owner := 0
	for _, p := range processes {
		nohup, knowsSignals := p.Ignores(unix.SIGHUP)
		own, knowsSockets := p.Sockets()

		switch {
		case p.Session != session:
			return true
		case nohup && !inherited.ignored.Has(unix.SIGHUP) && p.Name() != guard.Name:
			return true
		case !(knowsSignals && knowsSockets) && !p.Exiting():
			return true
		case len(own) > 0:
			sockets, owner = append(sockets, own...), p.PID
		}
	}
	return len(sockets) > 0 && listens(owner, sockets)
}
