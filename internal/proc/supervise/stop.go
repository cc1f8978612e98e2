//go:build unix

package supervise

import (
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// stopIfDue sends SIGTERM to the job if there is a reason to stop it, and SIGKILL once the grace
// period or the kill deadline has passed. It never blocks.
func (t *Tree) stopIfDue(now time.Duration) {
	term, kill := t.deadline.get()
	due := t.due(now, term)
	if due != CauseNone && !t.ended {
		t.reapCommand() // check again, because the command may have exited while lockrun was frozen
	}
	if due != CauseNone && t.needsStop(due) {
		if !t.keepsSuccess(due) {
			t.recordCause(due)
		}
		t.stop(now)
	}
	if t.stopping && (now >= kill || now >= t.stopAt+t.job.Grace) {
		t.killTree(now)
	}
}

// due returns the reason why the job must be terminated now, or CauseNone. term is the deadline for
// sending SIGTERM.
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

// needsStop reports whether the job still has processes that must be terminated for the given
// cause. There may be none even after the deadline for SIGTERM, because the job can exit while
// lockrun is frozen.
func (t *Tree) needsStop(cause Cause) bool {
	if !t.ended || t.stopping || t.cleaningUp {
		return true
	}

	endsWorkers := t.workers.active && (cause == CauseStopped || t.unlocked.Load())
	return (endsWorkers || !t.job.Descendants.leaves()) && t.countLeft() > 0
}

// keepsSuccess reports whether stopping the job for the given cause only shortens the cleanup after
// a cancelled command that exited 0. Recording that cause would let the finished job run again.
// With the Wait policy, the remaining processes are part of the job's work.
func (t *Tree) keepsSuccess(cause Cause) bool {
	holdsLease := cause != CauseDeadline && !t.lost.Load()
	doubtful := t.unfinished || (t.cancelled != 0 && t.job.DoubtsCancelled)
	return t.cleaningUp && t.status == 0 && t.job.Descendants != Wait && holdsLease && !doubtful
}

// recordCause records why the job was stopped. It does not overwrite an earlier cause, unless that
// cause was only a forwarded signal, which the job is free to ignore.
func (t *Tree) recordCause(cause Cause) {
	if t.cause == CauseNone || t.cause == CauseSignal {
		t.cause = cause
	}
}

// mayBeKilledByGuard reports whether the guard process may have killed the job because its deadline
// passed. Call it after the final check of the job's processes. In the opposite order, lockrun
// could be frozen between the two steps, and miss a kill that happened in the meantime.
func (t *Tree) mayBeKilledByGuard() bool {
	_, kill := t.deadline.get()

	pastDeadline := boottime.Now() >= kill
	commandKilled := t.status.Signaled() && t.status.Signal() == unix.SIGKILL
	waitedFor := t.job.Descendants == Wait || t.cleaningUp // lockrun does not know whether the descendants exited or were killed

	return pastDeadline && (commandKilled || waitedFor)
}

// stop sends SIGTERM to all of the job's processes. stopIfDue later escalates to SIGKILL.
func (t *Tree) stop(now time.Duration) {
	if t.stopping {
		return
	}
	t.stopping, t.stopAt = true, now
	t.endWorkerWait()
	t.untouched = !t.signalTree(unix.SIGTERM)
	t.signalTree(unix.SIGCONT) // a stopped process cannot handle SIGTERM
	t.stopped = false
}

// killTree sends SIGKILL to all of the job's processes. Later calls repeat the signal with
// exponential backoff, because the job may still be forking.
func (t *Tree) killTree(now time.Duration) {
	if !t.killing {
		t.killing, t.killAt, t.killDelay = true, now, time.Millisecond
		defer t.notifyGuard(guard.Scan) // the guard must track any processes that survive SIGKILL
	} else if now < t.nextRound {
		return
	}
	t.signalTree(unix.SIGKILL)
	t.nextRound = now + t.killDelay
	t.killDelay = min(2*t.killDelay, 50*time.Millisecond)
}

// isFinished reports whether Wait can return. After the command has exited, it also applies the
// Job.Descendants policy to the remaining processes.
func (t *Tree) isFinished(now time.Duration) bool {
	if t.ended {
		t.left = t.countLeft()
		if t.left == 0 {
			t.gone = true
			return true
		}

		t.reportLingering()
		if unix.Kill(-t.pid, 0) == unix.ESRCH {
			t.tty.giveBack() // the job's process group is empty, so Ctrl-C would reach no process
		}
		if t.waitsForFilters(now) {
			return false
		}
		if t.waitsForCleanup(now) {
			t.beginCleanup()
			return false
		}
		if t.stopsDescendants() && !t.stopping {
			t.noteUnfinishedWork(now)
			t.stop(now)
		}
	}

	switch {
	case t.stopping:
		t.checkPermission()
		return t.givesUp(now)
	case t.ended && t.job.Descendants.leaves() && !t.awaitsWorkers(now):
		t.leaveDescendants()
		return true
	}
	return false
}

// waitsForFilters reports whether to briefly delay terminating the background processes of a
// failed command that will be retried. One of them may be an output filter such as tee that is
// still writing the command's final error messages to the log.
func (t *Tree) waitsForFilters(now time.Duration) bool {
	failedByItself := t.status.Exited() && t.status != 0 && !reportsKill(t.status)
	undisturbed := t.cause == CauseNone && !t.mustStop(now)
	onlyForRetry := t.job.Retried && t.job.Descendants.leaves()

	return failedByItself && undisturbed && onlyForRetry && !t.groupEnded && now < t.endedAt+filterTime
}

// waitsForCleanup reports whether to delay terminating the processes that have outlived a cancelled
// command. Those in its process group have already received the forwarded SIGTERM, and many
// programs skip their cleanup if they receive another.
//
// The second SIGTERM is postponed rather than dropped, because a process that started after the
// first one would otherwise receive only SIGKILL. There is no such delay after SIGINT, because a
// shell's background processes ignore that signal and would hold up every Ctrl-C.
func (t *Tree) waitsForCleanup(now time.Duration) bool {
	return now < t.cleanupUntil && !t.groupEnded && !t.mustStop(now)
}

func (t *Tree) beginCleanup() {
	if !t.cleaningUp {
		t.cleaningUp = true
		t.signalGroup(unix.SIGCONT) // a stopped process cannot handle SIGTERM
	}
}

// mustStop reports whether lockrun is stopping the job or has a reason to.
func (t *Tree) mustStop(now time.Duration) bool {
	term, _ := t.deadline.get()
	return t.stopping || t.due(now, term) != CauseNone
}

// stopsDescendants reports whether the processes that have outlived the command must be stopped.
func (t *Tree) stopsDescendants() bool {
	if t.cause != CauseNone || t.job.Descendants == Kill || t.status.Signaled() {
		return true
	}

	// Background processes are normally left running or waited for. If the command was killed or
	// will be retried, treat them as unfinished work and terminate them.
	retrying := t.job.Retried && t.status != 0
	return t.job.Descendants.leaves() && (retrying || reportsKill(t.status))
}

// noteUnfinishedWork is called before lockrun terminates the processes that have outlived the
// command. If a forwarded signal is the reason, it records whether they were part of the work.
func (t *Tree) noteUnfinishedWork(now time.Duration) {
	switch {
	case t.workers.resultStands:
	case t.signal != 0 && t.job.Descendants == Wait:
		t.unfinished = true
	case isCancellation(t.signal) && t.cancelled == 0 && t.job.Descendants == Auto:
		if workers, _ := t.findWorkers(now); len(workers) > 0 {
			t.cancelled = t.signal
		}
	}
}

// reportsKill reports whether the exit code is 128+N for a common termination signal N, which is
// how a shell reports that its child was killed.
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

	verb := "are"
	if t.left == 1 {
		verb = "is"
	}

	switch {
	case t.self == 1:
		t.warnf("%s that the command started will be killed, because lockrun is PID 1 "+
			"(use --descendants wait to let background processes finish)", plural(t.left))
	case t.job.Notice != nil: // not a warning, because a deliberately started daemon should not trigger cron mail
		t.job.Notice(fmt.Sprintf("%s that the command started %s still running "+
			"(use --descendants kill to terminate background processes)", plural(t.left), verb))
	}
}

// checkPermission warns once if all of the job's remaining processes reject signals with EPERM.
// There is no warning while at least one process can be signalled, because that process (sudo, for
// example) may relay the signal to the others.
func (t *Tree) checkPermission() {
	if t.forbidden {
		return
	}

	forbidden, all := t.countForbidden()
	if all == 0 || forbidden < all {
		return
	}

	t.forbidden = true

	report, effect := t.warnf, "the lock is held until the job exits"
	if t.cause == CauseLost || t.cause == CauseDeadline {
		report, effect = t.alarmf, "the job keeps running without the lock"
	}
	report("no permission to kill the job, so %s; run lockrun as the job's user", effect)
}

// runsOn reports whether the attempt to stop the job had no effect, because lockrun was not
// permitted to signal any of the job's processes.
func (t *Tree) runsOn() bool { return t.forbidden && t.untouched }

// givesUp reports whether to stop waiting for processes that have survived SIGKILL. lockrun
// normally gives up after killTimeout. Processes that it lacks permission to kill are still
// working, however, so it waits for them while either of the following is true:
//   - The lease is still held.
//   - No signal has reached the job, and lockrun has not received a termination signal. The job may
//     then still succeed, and recording the success keeps other hosts from repeating the job.
func (t *Tree) givesUp(now time.Duration) bool {
	if !t.killing || now < t.killAt+killTimeout {
		return false
	}

	forbidden, all := t.countForbidden()
	if t.watchesGroup() && t.signalsWholeGroup() && unix.Kill(-t.pid, 0) == unix.EPERM {
		forbidden = 1 // macOS also returns EPERM for zombies, but any zombies have been reaped by now
	}

	term, _ := t.deadline.get()
	keepsLease := now < term && !t.lost.Load()
	awaitsResult := t.runsOn() && t.signal == 0

	if forbidden > 0 && (keepsLease || awaitsResult) {
		t.nextRound = now + time.Second
		return false
	}

	t.left = max(1, all)
	t.warnf("%s could not be killed", plural(t.left))
	return true
}
