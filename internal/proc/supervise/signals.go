//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// forwarded lists the signals that lockrun forwards to the job. It must not include SIGURG, which
// the Go runtime sends to its own threads.
var forwarded = append([]syscall.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGCONT}, terminationSignals...)

// isTermination reports whether sig is a request to terminate, such as SIGTERM or SIGINT.
func isTermination(sig syscall.Signal) bool { return slices.Contains(terminationSignals, sig) }

// isCancellation reports whether programs commonly react to sig by exiting early with code 0.
func isCancellation(sig syscall.Signal) bool { return sig == unix.SIGTERM || sig == unix.SIGINT }

// queueSize is the maximum number of queued signals. Further signals are dropped.
const queueSize = 256

// Signals dispatches the signals that this process receives. While a job runs, they go to the
// [Tree] that supervises the job's processes. At other times they go to the channel returned by
// [Signals.C].
type Signals struct {
	caught chan os.Signal
	idle   chan syscall.Signal

	mu sync.Mutex
	to chan syscall.Signal // current destination: the idle channel, or the running Tree's channel

	asked syscall.Signal // first termination signal received, or 0
}

// Listen installs handlers for the signals that lockrun forwards to a job. Signals that were
// ignored when lockrun started remain ignored. Call Listen only once.
func Listen() *Signals {
	idle := make(chan syscall.Signal, queueSize)
	s := &Signals{caught: make(chan os.Signal, queueSize), idle: idle, to: idle}

	notify(s.caught, forwarded)
	s.catch(unix.SIGCHLD)
	listeners.Add(1)

	go func() {
		for sig := range s.caught {
			s.mu.Lock()
			s.note(sig.(syscall.Signal))
			s.deliver(sig.(syscall.Signal))
			s.mu.Unlock()
		}
	}()
	return s
}

func (s *Signals) catch(sig syscall.Signal) { signal.Notify(s.caught, sig) }

// note records sig if it is the first termination signal. The caller must hold s.mu.
func (s *Signals) note(sig syscall.Signal) {
	if s.asked == 0 && isTermination(sig) {
		s.asked = sig
	}
}

// Asked returns the first termination signal that lockrun received, even if the signal has already
// been handled. It returns 0 if none has arrived.
func (s *Signals) Asked() syscall.Signal {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.asked
}

// deliver queues sig on s.to without blocking. The caller must hold s.mu.
func (s *Signals) deliver(sig syscall.Signal) {
	wanted := s.to != s.idle || isForwarded(sig)
	if wanted && len(s.to) < cap(s.to) {
		s.to <- sig
	}
}

// C returns the channel that receives signals while no job is running. Signals that are still
// unread when a job starts are forwarded to that job.
func (s *Signals) C() <-chan syscall.Signal { return s.idle }

// Await blocks until done or timeout is ready, and returns 0. Either channel may be nil. If a
// termination signal arrives first, Await returns that signal. Other signals are dropped, because
// there is no command to forward them to.
func (s *Signals) Await(done <-chan struct{}, timeout <-chan time.Time) syscall.Signal {
	select {
	case <-done:
		return 0 // leave any queued signal for the next call
	default:
	}

	for {
		select {
		case <-done:
			return 0
		case <-timeout:
			return 0
		case sig := <-s.idle:
			if isTermination(sig) {
				return sig
			}
		}
	}
}

// Pending returns the first queued termination signal, or 0, without blocking. Like Await, it drops
// other signals.
func (s *Signals) Pending() syscall.Signal {
	for {
		select {
		case sig := <-s.idle:
			if isTermination(sig) {
				return sig
			}
		default:
			return 0
		}
	}
}

// take redirects all signals to the returned channel until giveBack is called.
func (s *Signals) take() <-chan syscall.Signal {
	to := make(chan syscall.Signal, queueSize)
	s.redirect(to)
	return to
}

func (s *Signals) giveBack() { s.redirect(s.idle) }

// redirect changes the destination channel for signals, and moves unread signals from the old
// channel to the new channel.
func (s *Signals) redirect(to chan syscall.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()

	from := s.to
	s.to = to
	for range len(from) {
		select {
		case sig := <-from:
			s.deliver(sig)
		default:
		}
	}
}

func isForwarded(sig syscall.Signal) bool { return slices.Contains(forwarded, sig) }

// receive handles a signal that lockrun received while the job is running.
func (t *Tree) receive(sig syscall.Signal, now time.Duration) {
	switch {
	case sig == unix.SIGCHLD:
		if !t.ended { // after the command exits, isFinished reaps the orphans instead
			t.orphans()
		}
	case sig == unix.SIGTSTP: // sent by kill(2), or by Ctrl-Z while lockrun is in the foreground
		t.signalGroup(sig)
		if t.workers.active { // no command remains whose stop would suspend lockrun
			t.suspend(sig)
		}
	case sig == unix.SIGCONT:
		t.resume()
	case isForwarded(sig):
		t.forward(sig, now)
	}
}

// forward sends sig to the command's process group once. The command is free to ignore the signal.
// If the command exits after a termination signal, isFinished terminates any remaining descendants,
// after the delay that waitsForCleanup describes.
func (t *Tree) forward(sig syscall.Signal, now time.Duration) {
	// The command may have exited just now because it received the same signal directly, as under
	// systemd. Only t.lingering shows that it had exited before.
	if isCancellation(sig) && t.cancelled == 0 && !t.lingering && !t.commandIgnores(sig) {
		t.cancelled = sig
	}

	t.signalGroup(sig)
	if !isTermination(sig) {
		return
	}

	if t.workers.active {
		t.endWorkersAtSignal(sig)
	} else if t.lingering && t.job.Descendants == Wait {
		t.unfinished = true
	}
	if t.stopped {
		t.signalGroup(unix.SIGCONT)
		t.stopped = false
	}
	if t.signal == 0 {
		t.signal = sig
	}
	if t.cause == CauseNone {
		t.cause = CauseSignal
	}
	if sig == unix.SIGTERM && !t.cleaningUp { // repeated signals must not postpone SIGKILL
		t.cleanupUntil = now + t.job.Grace
	}
}

// commandIgnores reports whether /proc shows that the command ignores sig.
func (t *Tree) commandIgnores(sig syscall.Signal) bool {
	if t.ended || !t.seesProcesses {
		return false
	}

	ignores, _ := proctable.Process{PID: t.pid}.Ignores(sig)
	return ignores
}
