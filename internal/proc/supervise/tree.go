//go:build unix

package supervise

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

const (
	never = guard.Never

	// killTimeout is how long to wait for processes to exit after SIGKILL. A process that survives
	// longer is stuck in the kernel, for example on a dead file server, and may never exit.
	killTimeout = 5 * time.Second

	// groupPoll is the interval for polling a process group whose members are not lockrun's
	// children, and therefore exit without a SIGCHLD.
	groupPoll = 20 * time.Millisecond

	// scanPoll is the longer interval used when each poll requires a scan of /proc.
	scanPoll = 200 * time.Millisecond

	// filterTime is how long an output filter such as tee gets to finish writing after the command
	// fails. It is short because a process left in the background could also be a daemon, which
	// must not delay the release of the lease.
	filterTime = 500 * time.Millisecond
)

// Tree is a started job: the command and all its descendants.
type Tree struct {
	job      Job
	starter  *Starter
	signals  *Signals
	deadline *Deadline
	wakeUp   chan struct{}
	wanted   atomic.Int32 // the Cause passed to the first call of Stop
	lost     atomic.Bool  // Stop has been called with CauseLost
	unlocked atomic.Bool  // see Lost
	unleased atomic.Bool  // Unleased has been called

	// Only the goroutine that calls Wait may access the remaining fields.
	self, pid     int
	ownGroup      int
	seesProcesses bool
	guard         helper
	guardDeaths   int
	dismissed     int // PID of a killed guard that Close must reap, or 0
	tty           terminal
	incoming      <-chan syscall.Signal
	timeoutAt     time.Duration

	ended   bool
	endedAt time.Duration
	stopped bool
	status  syscall.WaitStatus
	left    int
	gone    bool

	family          proctable.Family
	daemons         proctable.Groups // process groups that earlier jobs left running
	startedAt       time.Duration    // lower bound for the start times of the command's descendants
	lingering       bool             // processes have outlived the command
	groupEnded      bool             // the command's process group was found to be empty
	groupIDReusable bool             // the guard has been notified that the process group ID may be reused

	workers    workerWait
	cancelled  syscall.Signal // see Result.Cancelled
	unfinished bool           // see Result.Unfinished

	cleanupUntil time.Duration // end of the grace period after a forwarded SIGTERM, or 0
	cleaningUp   bool          // the command has exited, and lockrun has begun to wait for its group

	cause     Cause
	signal    syscall.Signal // first termination signal that was forwarded
	stopping  bool
	stopAt    time.Duration // when SIGTERM was sent
	untouched bool          // SIGTERM could not be delivered to any process
	killing   bool
	forbidden bool          // lockrun lacks permission to signal the remaining processes, and has warned
	killAt    time.Duration // when SIGKILL was first sent
	nextRound time.Duration // when to check for survivors and send SIGKILL again
	killDelay time.Duration
}

// Stop makes Wait send SIGTERM to the job now, and SIGKILL after the grace period or at the kill
// deadline, whichever is earlier. Stop does not block and is safe for concurrent use. If it is
// called more than once, the first cause is reported.
func (t *Tree) Stop(c Cause) {
	if c == CauseLost {
		t.lost.Store(true)
	}
	if t.wanted.CompareAndSwap(int32(CauseNone), int32(c)) {
		t.wake()
	}
}

// Lost calls Stop with CauseLost. unlocked means that an operator has broken the lease in order to
// end the job, and so also ends the workers that Auto is waiting for.
func (t *Tree) Lost(unlocked bool) {
	t.unlocked.Store(unlocked)
	t.Stop(CauseLost)
}

// Unleased notifies Wait that the job continues without its lease, so that there is no reason to
// wait for workers. It does not block and is safe for concurrent use.
func (t *Tree) Unleased() {
	t.unleased.Store(true)
	t.wake()
}

// wake triggers another iteration of the loop in Wait. It never blocks.
func (t *Tree) wake() {
	select {
	case t.wakeUp <- struct{}{}:
	default:
	}
}

// Wait supervises the job until it has ended, or until lockrun gives up on processes that cannot be
// killed. Call Wait only once.
func (t *Tree) Wait() Result {
	var received syscall.Signal
	for {
		t.reap()
		t.daemons.DropUnused()

		// Check the deadline before handling signals, so nothing delays the kill. Read the clock
		// after reap: if the command was stopped, as by Ctrl-Z, reap may have suspended lockrun
		// too, for any length of time.
		now := boottime.Now()
		t.stopIfDue(now)

		t.receive(received, now)
		for range len(t.incoming) {
			t.receive(<-t.incoming, now)
			t.wake() // the signal may be a SIGCHLD that arrived after t.reap, so iterate again
		}
		if t.isFinished(now) {
			return t.finish()
		}

		t.resumeOrphan(boottime.Now())
		received = t.sleep()
	}
}

// sleep blocks until a signal arrives, wake is called or the next deadline is reached. It returns
// the signal, or 0. It sleeps for at most a second, because Go's timers do not advance while the
// host is suspended.
func (t *Tree) sleep() syscall.Signal {
	now := boottime.Now()
	until := min(now+time.Second, t.nextRoundAt(), t.tty.dueAt(), t.nextWorkerCheck(now))
	if t.ended && !t.seesProcesses {
		until = min(until, now+groupPoll)
	} else if t.ended && t.watchesGroup() {
		until = min(until, now+scanPoll)
	}

	if t.ended && t.job.Retried && t.status != 0 && !t.stopping && t.job.Descendants.leaves() { // poll while output filters finish; see waitsForFilters
		until = min(until, now+groupPoll)
	}

	if t.cleaningUp && !t.stopping {
		until = min(until, t.cleanupUntil)
	}

	term, kill := t.deadline.get()
	if !t.stopping {
		until = min(until, term, cmp.Or(t.timeoutAt, never))
	} else if !t.killing {
		until = min(until, kill, t.stopAt+t.job.Grace)
	}

	select {
	case sig := <-t.incoming:
		return sig
	case <-t.wakeUp:
	case <-time.After(until - now):
	}
	return 0
}

func (t *Tree) nextRoundAt() time.Duration {
	if t.killing {
		return t.nextRound
	}
	return never
}

// finish ends supervision and returns the job's result.
//
// If some processes could not be killed, lockrun reports that the lease will stay held until it
// expires. The guard process would release the lease when lockrun exits, so finish revokes its
// guard.CrashOrders. The guard keeps running, and holds the files in Job.Keep open until the
// remaining processes are dead.
func (t *Tree) finish() Result {
	if t.mayBeKilledByGuard() {
		t.recordCause(CauseDeadline)
	}

	if t.gone {
		t.retireGuard()
	} else {
		t.notifyGuard(guard.Revoke)
	}
	t.detach()

	r := Result{Ended: t.ended, Cause: t.cause, Gone: t.gone, Left: t.left, Signal: t.signal}
	r.Cancelled, r.Unfinished, r.WorkersKilled = t.cancelled, t.unfinished, t.workers.resultStands
	if t.workers.resultStands && t.cause == CauseSignal {
		r.Cause, r.Signal = CauseNone, 0
	}
	r.StopDenied = t.runsOn() && t.gone && t.status.Exited()
	if t.ended {
		r.Code = exitCode(t.status)
	}
	return r
}

// detach returns control of the terminal to lockrun and stops routing signals to t.
func (t *Tree) detach() {
	t.tty.giveBack()
	t.catchTSTP(false)
	t.tty.close()
	t.deadline.onChange(nil)
	t.signals.giveBack()
}

// Close reaps the guard (watchdog) process if lockrun has killed it. Call Close after Wait. It is
// idempotent.
func (t *Tree) Close() {
	if t.dismissed != 0 {
		wait4(t.dismissed, nil, 0)
		t.dismissed = 0
	}
}

func exitCode(s syscall.WaitStatus) int {
	if s.Signaled() {
		return 128 + int(s.Signal())
	}
	return s.ExitStatus()
}

func (t *Tree) warnf(format string, args ...any) {
	if t.job.Warn != nil {
		t.job.Warn(fmt.Sprintf(format, args...))
	}
}

func (t *Tree) alarmf(format string, args ...any) {
	if t.job.Alarm != nil {
		t.job.Alarm(fmt.Sprintf(format, args...))
	}
}
