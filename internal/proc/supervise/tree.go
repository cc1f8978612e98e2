//go:build unix

package supervise

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

const (
	never = guard.Never

	// unkillable is how long Wait waits after KILL. A process that lasts longer is stuck in the kernel, for example on a dead file
	// server, and may never die.
	unkillable = 5 * time.Second

	// groupPoll is how often Wait looks at a group whose members are not lockrun's children.
	groupPoll = 20 * time.Millisecond

	// scanPoll takes its place if each look is a scan of /proc.
	scanPoll = 200 * time.Millisecond

	// filterTime is how long a filter like tee may take to print the last words of a command that has failed. Nothing tells it
	// apart from a process that was left on purpose, and the lease must not wait for that.
	filterTime = 500 * time.Millisecond
)

// Tree is a job that was started.
type Tree struct {
	job      Job
	starter  *Starter
	signals  *Signals
	deadline *Deadline
	wakeUp   chan struct{}
	wanted   atomic.Int32 // the Cause of the first Stop
	lost     atomic.Bool  // some Stop had CauseLost

	// All below belongs to the goroutine in Wait.
	self, pid     int
	ownGroup      int
	seesProcesses bool
	guard         helper
	guardDeaths   int
	dismissed     int // a guard that was killed, and has to be reaped
	tty           terminal
	incoming      <-chan syscall.Signal
	timeoutAt     time.Duration

	ended   bool
	endedAt time.Duration
	stopped bool
	status  syscall.WaitStatus
	left    int
	gone    bool

	family     proctable.Family
	daemons    proctable.Groups // of what earlier jobs have left running
	startedAt  time.Duration    // no descendant is older, except for the gate
	lingering  bool             // processes have outlived the command
	groupEnded bool             // the command's group was seen empty
	numberFree bool             // the guard was told that the group's number may be reused

	cause     Cause
	signal    syscall.Signal // the first forwarded signal that asks for a stop
	stopping  bool
	stopAt    time.Duration // when TERM was sent
	untouched bool          // that TERM has reached no process
	killing   bool
	forbidden bool          // no remaining process may be signalled, and a warning has said so
	killAt    time.Duration // when KILL was first sent
	nextRound time.Duration // when to look again whether KILL has worked
	pause     time.Duration
}

// Stop asks for TERM now and KILL after the grace, but never later than the deadline says. It may be called by any
// goroutine, any number of times (the first cause stays), and does not wait for anything.
func (t *Tree) Stop(c Cause) {
	if c == CauseLost {
		t.lost.Store(true)
	}
	if t.wanted.CompareAndSwap(int32(CauseNone), int32(c)) {
		t.wake()
	}
}

// wake makes the loop look again. It never blocks.
func (t *Tree) wake() {
	select {
	case t.wakeUp <- struct{}{}:
	default:
	}
}

// Wait supervises the tree until it is gone or cannot be killed. Call it once.
func (t *Tree) Wait() Result {
	var received syscall.Signal
	for {
		t.reap()
		t.daemons.DropUnused()

		// Check the deadline before handling signals, so nothing delays the kill. Read the clock after reap, which may
		// have suspended lockrun for any length of time.
		now := boottime.Now()
		t.judge(now)

		t.receive(received, now)
		for range len(t.incoming) {
			t.receive(<-t.incoming, now)
			t.wake() // it may be a CHLD that came after reap
		}
		if t.over(now) {
			return t.finish()
		}

		t.resumeOrphan(boottime.Now())
		received = t.sleep()
	}
}

// sleep waits for a signal, which it returns, a wake-up or the next deadline. It wakes each second, because Go's timers
// stop while the host is suspended.
func (t *Tree) sleep() syscall.Signal {
	now := boottime.Now()
	until := min(now+time.Second, t.nextRoundAt(), t.tty.dueAt())
	if t.ended && !t.seesProcesses {
		until = min(until, now+groupPoll)
	} else if t.ended && t.watchesGroup() {
		until = min(until, now+scanPoll)
	}

	if t.ended && t.job.Retried && !t.stopping && t.job.Descendants == Leave { // see sparesFilters
		until = min(until, now+groupPoll)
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

// finish retires the guard, unless processes survive. Then it stays after lockrun's exit, and holds Job.Keep until
// they are dead. It loses its crash orders: lockrun has not crashed, and reports that the lease stays until it runs out.
func (t *Tree) finish() Result {
	if t.mayBeKilledByGuard() {
		t.blame(CauseDeadline)
	}

	if t.gone {
		t.retireGuard()
	} else {
		t.tellGuard(guard.Revoke)
	}
	t.detach()

	r := Result{Ended: t.ended, Cause: t.cause, Gone: t.gone, Left: t.left, Signal: t.signal}
	r.RanOn = t.runsOn() && t.gone && t.status.Exited()
	if t.ended {
		r.Code = exitCode(t.status)
	}
	return r
}

// detach hands back the terminal and the signals.
func (t *Tree) detach() {
	t.tty.giveBack()
	t.catchTSTP(false)
	t.tty.close()
	t.deadline.onChange(nil)
	t.signals.giveBack()
}

// Close reaps the guard. Call it after Wait; calling it again is harmless.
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
