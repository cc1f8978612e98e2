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
)

// forwarded lists the signals that lockrun passes on. It must not have URG, which Go's runtime sends to its own threads.
var forwarded = append([]syscall.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGCONT}, ending...)

// asksStop reports whether the signal asks for the end of the tree.
func asksStop(sig syscall.Signal) bool { return slices.Contains(ending, sig) }

// queueSize is how many signals may wait to be dealt with. More are dropped.
const queueSize = 256

// Signals receives the process's signals. They go to the Tree while one runs, and to the channel of C otherwise.
type Signals struct {
	caught chan os.Signal
	idle   chan syscall.Signal

	mu sync.Mutex
	to chan syscall.Signal // idle, or the channel of a Tree

	asked syscall.Signal // see Asked
}

// Listen catches the forwarded signals, except those that lockrun inherited as ignored. Call it once.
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

// note needs the mutex.
func (s *Signals) note(sig syscall.Signal) {
	if s.asked == 0 && asksStop(sig) {
		s.asked = sig
	}
}

// Asked returns the first signal that has asked lockrun to exit, whoever has dealt with it, or 0.
func (s *Signals) Asked() syscall.Signal {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.asked
}

// deliver needs the mutex.
func (s *Signals) deliver(sig syscall.Signal) {
	wanted := s.to != s.idle || isForwarded(sig)
	if wanted && len(s.to) < cap(s.to) {
		s.to <- sig
	}
}

// C returns the channel that receives signals while no Tree runs. Start forwards those that are still in it.
func (s *Signals) C() <-chan syscall.Signal { return s.idle }

// Await waits for done or timeout, either of which may be nil, and returns 0. If a signal asks lockrun to exit first,
// it returns that signal. It drops other signals, because there is no command to forward them to.
func (s *Signals) Await(done <-chan struct{}, timeout <-chan time.Time) syscall.Signal {
	select {
	case <-done:
		return 0 // a queued signal stays for the next wait
	default:
	}

	for {
		select {
		case <-done:
			return 0
		case <-timeout:
			return 0
		case sig := <-s.idle:
			if asksStop(sig) {
				return sig
			}
		}
	}
}

// Pending is like Await, but only looks at the signals that have already arrived.
func (s *Signals) Pending() syscall.Signal {
	for {
		select {
		case sig := <-s.idle:
			if asksStop(sig) {
				return sig
			}
		default:
			return 0
		}
	}
}

// take returns a channel that receives all signals until giveBack.
func (s *Signals) take() <-chan syscall.Signal {
	to := make(chan syscall.Signal, queueSize)
	s.redirect(to)
	return to
}

func (s *Signals) giveBack() { s.redirect(s.idle) }

// redirect also moves the signals that nobody has read yet.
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

// receive deals with one signal that lockrun got.
func (t *Tree) receive(sig syscall.Signal, now time.Duration) {
	switch {
	case sig == unix.SIGCHLD:
		if !t.ended { // else over counts them
			t.orphans()
		}
	case sig == unix.SIGTSTP: // from a terminal whose foreground group is lockrun's, or from kill
		t.signalGroup(sig)
	case sig == unix.SIGCONT:
		t.resume()
	case isForwarded(sig):
		t.forward(sig, now)
	}
}

// forward passes a signal on, once. The command may ignore it. If it exits, over stops what it leaves behind.
func (t *Tree) forward(sig syscall.Signal, now time.Duration) {
	t.signalGroup(sig)
	if !asksStop(sig) {
		return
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
	if t.ended {
		t.stop(now)
	}
}
