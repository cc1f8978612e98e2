//go:build unix

package supervise

import (
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/proc/guard"
)

// judge stops or kills the tree if it is time. It never waits.
func (t *Tree) judge(now time.Duration) {
	term, kill := t.deadline.get()
	due := t.due(now, term)
	if due != CauseNone && !t.ended {
		t.reapCommand() // it may have ended by itself while lockrun was frozen, even since the last look
	}
	if due != CauseNone && t.needsStop() {
		t.blame(due)
		t.stop(now)
	}
	if t.stopping && (now >= kill || now >= t.stopAt+t.job.Grace) {
		t.killTree(now)
	}
}

// due returns the reason to stop the tree now, if there is one.
func (t *Tree) due(now, term time.Duration) Cause {
	switch {
	case now >= term:
		return CauseDeadline
	case t.wanted.Load() != int32(CauseNone):
		return Cause(t.wanted.Load())
	case t.timeoutAt > 0 && now >= t.timeoutAt:
		return CauseTimeout
	}
	return CauseNone
}

// needsStop reports whether anything is left to stop. While lockrun was frozen, the job may have ended.
func (t *Tree) needsStop() bool {
	if !t.ended || t.stopping {
		return true
	}
	return t.job.Descendants != Leave && t.countLeft() > 0
}

// blame records why the job was stopped. The first cause stays, unless it is only a forwarded signal.
func (t *Tree) blame(cause Cause) {
	if t.cause == CauseNone || t.cause == CauseSignal {
		t.cause = cause
	}
}

// mayBeKilledByGuard reports whether the end of the job may be the guard's doing. Call it after the last look at the job:
// lockrun may have been frozen at any point before, so no earlier reading of the clock counts.
func (t *Tree) mayBeKilledByGuard() bool {
	_, kill := t.deadline.get()

	pastDeadline := boottime.Now() >= kill
	commandKilled := t.status.Signaled() && t.status.Signal() == unix.SIGKILL
	waitedFor := t.job.Descendants == Wait // nothing shows whether the descendants exited or were killed

	return pastDeadline && (commandKilled || waitedFor)
}

// stop sends TERM to the whole tree. judge sends KILL later.
func (t *Tree) stop(now time.Duration) {
	if t.stopping {
		return
	}
	t.stopping, t.stopAt = true, now
	t.untouched = !t.signalTree(unix.SIGTERM)
	t.signalTree(unix.SIGCONT) // a stopped process cannot act on TERM
	t.stopped = false
}

// killTree sends KILL repeatedly, because the tree may be forking.
func (t *Tree) killTree(now time.Duration) {
	if !t.killing {
		t.killing, t.killAt, t.pause = true, now, time.Millisecond
		defer t.tellGuard(guard.Scan) // it stays for those that survive
	} else if now < t.nextRound {
		return
	}
	t.signalTree(unix.SIGKILL)
	t.nextRound = now + t.pause
	t.pause = min(2*t.pause, 50*time.Millisecond)
}

// over reports whether there is nothing left to wait for. It also applies the policy for descendants.
func (t *Tree) over(now time.Duration) bool {
	if t.ended {
		t.left = t.countLeft()
		if t.left == 0 {
			t.gone = true
			return true
		}

		t.reportLingering()
		if unix.Kill(-t.pid, 0) == unix.ESRCH {
			t.tty.giveBack() // or Ctrl-C would reach nobody
		}
		if t.sparesFilters(now) {
			return false
		}
		if t.stopsDescendants() {
			t.stop(now)
		}
	}

	switch {
	case t.stopping:
		t.checkPermission()
		return t.givesUp(now)
	case t.ended && t.job.Descendants == Leave:
		t.leaveDescendants()
		return true
	}
	return false
}

// sparesFilters reports whether what a failed try has left gets another moment before it is stopped for the next try's sake.
// Its log would otherwise lose the lines that say what went wrong.
func (t *Tree) sparesFilters(now time.Duration) bool {
	term, _ := t.deadline.get()

	failedByItself := t.status.Exited() && t.status != 0 && !reportsKill(t.status)
	undisturbed := t.cause == CauseNone && t.due(now, term) == CauseNone && !t.stopping
	onlyForRetry := t.job.Retried && t.job.Descendants == Leave

	return failedByItself && undisturbed && onlyForRetry && !t.groupEnded && now < t.endedAt+filterTime
}

// stopsDescendants reports whether the processes that have outlived the command must be stopped.
func (t *Tree) stopsDescendants() bool {
	if t.cause != CauseNone || t.job.Descendants == Kill || t.status.Signaled() {
		return true
	}

	// Leave is for daemons that were started on purpose. What a killed command leaves is unfinished work.
	retrying := t.job.Retried && t.status != 0
	return t.job.Descendants == Leave && (retrying || reportsKill(t.status))
}

// reportsKill reports whether the exit code is that of a shell whose command somebody killed.
func reportsKill(status syscall.WaitStatus) bool {
	switch syscall.Signal(status.ExitStatus() - 128) {
	case unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGKILL:
		return true
	}
	return false
}

func (t *Tree) leaveDescendants() {
	t.gone = true
	leftDaemons.Store(true)

	say := t.job.Notice // starting a daemon on purpose should not cause mail from cron
	if t.self == 1 {
		say = t.job.Warn
	}
	if say != nil {
		say(fmt.Sprintf("%s that the command started %s (to stop it, use --descendants kill)", plural(t.left), t.fate()))
	}
}

// fate says what happens to the remaining processes when lockrun exits.
func (t *Tree) fate() string {
	if t.self == 1 {
		return "will be killed, because lockrun is PID 1"
	}
	if t.left == 1 {
		return "is still running"
	}
	return "are still running"
}

// checkPermission warns once if lockrun may signal none of the remaining processes. While it may signal one, such as
// sudo, that one may pass the signal on.
func (t *Tree) checkPermission() {
	if t.forbidden {
		return
	}

	forbidden, all := t.countForbidden()
	if all == 0 || forbidden < all {
		return
	}

	t.forbidden = true

	effect := "the lock is kept until it exits"
	if t.cause == CauseLost || t.cause == CauseDeadline {
		effect = "it goes on without its lock"
	}
	t.warnf("not allowed to kill the job, so %s; run lockrun as the job's user", effect)
}

// runsOn reports whether the whole job is out of lockrun's reach, and so works as if nobody had tried to stop it.
func (t *Tree) runsOn() bool { return t.forbidden && t.untouched }

// givesUp reports whether KILL has had enough time. Another user's process is still at work, so it is worth waiting
// for as long as the lease can be kept. A job that runs on as a whole is worth it even after that, unless lockrun is asked to
// exit: its success keeps other hosts from repeating it.
func (t *Tree) givesUp(now time.Duration) bool {
	if !t.killing || now < t.killAt+unkillable {
		return false
	}

	forbidden, all := t.countForbidden()
	if t.watchesGroup() && t.signalsWholeGroup() && unix.Kill(-t.pid, 0) == unix.EPERM {
		forbidden = 1 // macOS says the same of zombies, but those are reaped by now
	}

	term, _ := t.deadline.get()
	keepsLease := now < term && !t.lost.Load()
	endCounts := t.runsOn() && t.signal == 0

	if forbidden > 0 && (keepsLease || endCounts) {
		t.nextRound = now + time.Second
		return false
	}

	t.left = max(1, all)
	t.warnf("%s could not be killed", plural(t.left))
	return true
}
