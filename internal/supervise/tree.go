//go:build unix

package supervise

import (
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/boottime"
)

const (
	never = time.Duration(math.MaxInt64)

	// unkillable is how long Wait waits after KILL. A process that lasts longer is stuck in the kernel, for example on a dead file
	// server, and may never die.
	unkillable = 5 * time.Second
)

// Tree is a job that was started.
type Tree struct {
	job      Job
	signals  *Signals
	deadline *Deadline
	wanted   atomic.Int32 // the Cause of the first Stop
	lost     atomic.Bool  // some Stop had CauseLost

	// All below belongs to the goroutine in Wait.
	self, pid int
	ownGroup  int
	guard     guard
	dismissed int // a guard that was killed, and has to be reaped
	tty       terminal
	held      []syscall.Signal // received, and not dealt with yet
	timeoutAt time.Duration

	ended   bool
	stopped bool
	status  syscall.WaitStatus
	left    int
	gone    bool

	cause     Cause
	signal    syscall.Signal // the first forwarded signal that asks for a stop
	stopping  bool
	stopAt    time.Duration // when TERM was sent
	killing   bool
	forbidden bool          // no remaining process may be signalled, and a warning has said so
	killAt    time.Duration // when KILL was first sent
	nextRound time.Duration // when to look again whether KILL has worked
	pause     time.Duration
	thread    int // the one that started the command and the guard
}

// Start starts the job. The error is a *StartError when the command could not be executed, and nothing is left behind then.
//
// The calling goroutine keeps its thread until it has called Wait, which it must: the kernel kills the command when the
// thread that started it ends (golang/go#27505), and a goroutine that ends takes a locked thread with it.
func Start(j Job, s *Signals, d *Deadline) (*Tree, error) {
	t := &Tree{job: j, signals: s, deadline: d, self: os.Getpid(), ownGroup: unix.Getpgrp()}
	if d == nil {
		t.deadline = new(Deadline)
	}
	becomeSubreaper()
	s.catch(unix.SIGCHLD)
	t.tty.open(t.ownGroup)
	t.catchTSTP(true)

	runtime.LockOSThread()
	t.thread = threadID()
	// Start the guard first, because the command may freeze or kill lockrun at once.
	t.protect()
	if err := t.spawn(); err != nil {
		t.dismissGuard()
		t.Close()
		runtime.UnlockOSThread()
		t.catchTSTP(false)
		t.tty.close()
		return nil, err
	}
	if j.Timeout > 0 {
		t.timeoutAt = boottime.Now() + j.Timeout
	}
	t.held = s.take()
	t.deadline.wakes(s)
	return t, nil
}

func (t *Tree) spawn() error {
	tty := -1
	if t.tty.eager && t.tty.inForeground() {
		tty = t.tty.fd
	}
	_, kill := t.deadline.get()
	pid, executing, err := spawn(&t.job, tty, t.guard.pipe, kill)
	if err != nil {
		t.tty.giveBack()
		return startError(&t.job, executing, err)
	}
	t.pid = pid
	t.tty.started(pid, tty >= 0)
	return nil
}

// startError explains a failed spawn. ENOENT may refer to the file or to its interpreter.
func startError(j *Job, executing bool, err error) error {
	if !executing {
		return &StartError{Path: j.Path, Code: 126, Err: fmt.Errorf("no process could be started: %w", err)}
	}
	remedy := ""
	switch {
	case errors.Is(err, unix.ENOENT) && !missing(j.Path):
		err = fmt.Errorf("its interpreter: %w", err)
	case errors.Is(err, unix.ENOEXEC):
		remedy = "a script needs a first line such as #!/bin/sh, a binary has to be for this machine"
	}
	return &StartError{Path: j.Path, Code: codeOf(err), Err: err, Remedy: remedy}
}

// Stop asks for TERM now and KILL after the grace, but never later than the deadline says. It may be called by any
// goroutine, any number of times (the first cause stays), and does not wait for anything.
func (t *Tree) Stop(c Cause) {
	if c == CauseLost {
		t.lost.Store(true)
	}
	if t.wanted.CompareAndSwap(int32(CauseNone), int32(c)) {
		t.signals.wake()
	}
}

// Wait supervises the tree until it is gone or cannot be killed. The goroutine that called Start must call it, once.
func (t *Tree) Wait() Result {
	defer runtime.UnlockOSThread()
	for {
		t.reap()
		// Check the deadline before handling signals, so nothing delays the kill. Read the clock after reap, which may have suspended
		// lockrun for any length of time.
		now := boottime.Now()
		t.judge(now)
		for _, sig := range t.held {
			t.receive(sig, now)
		}
		if t.over(now) {
			return t.finish()
		}
		t.sleep(now)
		t.held = t.signals.drain()
		t.resumeOrphan(boottime.Now())
	}
}

// sleep waits for a signal, a wake-up or the next deadline. It wakes each second, because the timeout of poll stops while the
// host is suspended.
func (t *Tree) sleep(now time.Duration) {
	until := min(now+time.Second, t.nextRoundAt(), t.tty.dueAt())
	term, kill := t.deadline.get()
	if !t.stopping {
		until = min(until, term)
		if t.timeoutAt > 0 {
			until = min(until, t.timeoutAt)
		}
	} else if !t.killing {
		until = min(until, kill, t.stopAt+t.job.Grace)
	}
	poll(int((max(until-now, 0)+time.Millisecond-1)/time.Millisecond), t.signals.r)
}

func (t *Tree) nextRoundAt() time.Duration {
	if t.killing {
		return t.nextRound
	}
	return never
}

// finish dismisses the guard, and hands back the terminal and the signals.
func (t *Tree) finish() Result {
	t.dismissGuard()
	t.tty.giveBack()
	t.catchTSTP(false)
	t.tty.close()
	t.deadline.wakes(nil)
	t.signals.giveBack()
	r := Result{Ended: t.ended, Cause: t.cause, Gone: t.gone, Left: t.left, Signal: t.signal, RanOn: t.forbidden && t.gone}
	if t.ended {
		r.Code = exitCode(t.status)
	}
	return r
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
