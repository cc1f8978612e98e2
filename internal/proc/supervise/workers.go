//go:build unix

package supervise

import (
	"fmt"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// With the Auto policy, lockrun waits for the processes that outlive the command if they look like
// workers, which continue the job, rather than daemons, which are meant to keep running.
//
// That is a guess, so lockrun never kills them merely because it must stop waiting. It ends them
// only if somebody asks it to end the job, or if it dies.

// longestWorkerWait limits how long an unrecognised daemon can hold the lease. Tests shorten it.
var longestWorkerWait = time.Hour

// waitAfterFailure lets log filters and mailers finish, without hiding a failure for long.
const waitAfterFailure = 10 * time.Second

// workerNoticeDelay is how long lockrun waits for workers before it says so. Timers get the same
// time after the last other work, which may have cancelled them just before it exited.
const workerNoticeDelay = 2 * time.Second

// workerWait is the state of the wait for workers.
type workerWait struct {
	active    bool
	announced bool
	workSeen  time.Duration // when a worker other than a timer was last seen

	// resultStands means that a signal has ended the workers, but does not affect the job's result.
	resultStands bool

	hiddenSince map[int]time.Duration // see startOf
}

// awaitsWorkers reports whether to keep waiting for the processes that have outlived the command.
func (t *Tree) awaitsWorkers(now time.Duration) bool {
	if t.job.Descendants != Auto || t.self == 1 {
		return false
	}

	workers, timers := t.findWorkers(now)
	if len(workers) == 0 {
		return false
	}

	if !timers {
		t.workers.workSeen = now
	}

	worker := mainWorker(workers)
	if limit := t.workerLimit(now, timers); limit != "" {
		t.alarmf("%s, so lockrun no longer waits for %s, which the command left in the background; "+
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
func (t *Tree) workerLimit(now time.Duration, onlyTimers bool) string {
	term, _ := t.deadline.get()
	lost := t.lost.Load() // first, because Lost sets it last

	switch {
	case t.unlocked.Load(): // stopIfDue is about to end the workers
	case now >= term || lost || t.unleased.Load():
		return "the lease is lost"
	case t.timeoutAt > 0 && now >= t.timeoutAt:
		return "--timeout has passed"
	case now >= t.endedAt+longestWorkerWait:
		return "an hour has passed"
	case onlyTimers && now >= max(t.endedAt, t.workers.workSeen)+workerNoticeDelay:
		return "only a timer remains"
	case t.status != 0 && !t.job.RestartsAfterFailure && now >= t.endedAt+waitAfterFailure:
		return "the command has failed"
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

// endWorkersAtSignal is called if a termination signal arrives during the wait for workers. If the
// command's own result stands, the Result omits the signal, because a standby would otherwise
// repeat a failed job as if it had been interrupted.
func (t *Tree) endWorkersAtSignal(sig syscall.Signal) {
	t.endWorkerWait()

	switch {
	case t.status != 0:
		t.workers.resultStands = true
	case t.job.TrustsExitCode:
		t.workers.resultStands = true
		t.alarmf("%s ends the background processes of the command, so their work may be unfinished; "+
			"the command has exited with 0, which counts as a success (--trust-exit-code)", SignalName(sig))
	default:
		t.unfinished = true
	}
}

// findWorkers returns the workers, and whether they are all timers.
func (t *Tree) findWorkers(now time.Duration) (workers []leftover, timers bool) {
	left := t.snapshot(now)
	if len(left) == 0 && seesAll() {
		return []leftover{{}}, false // it forked and exited during the scan
	}

	workers = workersAmong(left)
	return workers, areTimers(workers, left)
}
