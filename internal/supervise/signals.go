//go:build unix

package supervise

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// forwarded lists the signals that lockrun passes on. It must not have URG, which Go's runtime sends to its own threads.
var forwarded = [...]syscall.Signal{
	unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGCONT,
}

// asksStop reports whether the signal asks for the end of the tree.
func asksStop(sig syscall.Signal) bool {
	switch sig {
	case unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM:
		return true
	}
	return false
}

// Signals receives the process's signals. Each arrives as a byte in a pipe; a zero is only a wake-up. While a Tree runs, its
// loop reads the pipe. Before and after, signals go to the channel of C.
type Signals struct {
	r, w int
	origin

	mu      sync.Mutex
	ch      chan syscall.Signal
	asked   bool // somebody listens to ch
	pumping bool // a goroutine moves signals from the pipe into ch
	busy    bool // a Tree reads the pipe
}

// Listen catches the forwarded signals, except those that lockrun inherited as ignored. Call it once. Do not use os/signal for
// these signals, or for CHLD and TSTP.
func Listen() (*Signals, error) {
	var p [2]int
	if err := pipe(&p); err != nil {
		return nil, fmt.Errorf("signals cannot be caught: pipe: %w; raise ulimit -n, or close what this process was started with", err)
	}
	unix.SetNonblock(p[0], true)
	unix.SetNonblock(p[1], true)
	s := &Signals{r: p[0], w: p[1], origin: readOrigin(), ch: make(chan syscall.Signal, 64)}
	s.catchTo()
	for _, sig := range forwarded {
		if !s.ignored(sig) {
			s.catch(sig)
		}
	}
	s.keepIgnored()
	return s, nil
}

// C returns the channel that receives signals while no Tree runs. Start forwards those that are still in it.
func (s *Signals) C() <-chan syscall.Signal {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = true
	s.startPump()
	return s.ch
}

func (s *Signals) startPump() {
	if !s.asked || s.pumping || s.busy {
		return
	}
	s.pumping = true
	go func() {
		for s.deliver(true) {
			poll(-1, s.r)
		}
	}()
}

// deliver moves signals from the pipe to the channel. It returns false if a Tree has the pipe.
func (s *Signals) deliver(pump bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy {
		s.pumping = s.pumping && !pump
		return false
	}
	for _, sig := range s.drain() {
		if isForwarded(sig) && len(s.ch) < cap(s.ch) {
			s.ch <- sig
		}
	}
	return true
}

// Quick is how soon most stores answer, and most short commands exit.
const Quick = 20 * time.Millisecond

// Await waits for done or timeout, either of which may be nil, and returns 0. If a signal asks lockrun to exit first, it returns
// that signal. It drops other signals, because there is no command to forward them to.
//
// Listening costs a thread, so it starts only after Quick. Earlier signals stay queued.
func (s *Signals) Await(done <-chan struct{}, timeout <-chan time.Time) syscall.Signal {
	var signals <-chan syscall.Signal
	for listen := time.After(Quick); ; {
		select {
		case <-done:
			return 0
		case <-timeout:
			return 0
		case <-listen:
			signals = s.C()
		case sig := <-signals:
			if asksStop(sig) {
				return sig
			}
		}
	}
}

// Pending is like Await, but only looks at the signals that have already arrived.
func (s *Signals) Pending() syscall.Signal {
	s.deliver(false)
	for len(s.ch) > 0 {
		if sig := <-s.ch; asksStop(sig) {
			return sig
		}
	}
	return 0
}

// take hands the pipe to a Tree and returns what the channel still held, in order.
func (s *Signals) take() (held []syscall.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = true
	for len(s.ch) > 0 {
		held = append(held, <-s.ch)
	}
	s.wake() // whoever else reads the pipe sees that it is taken
	return held
}

// giveBack returns the pipe.
func (s *Signals) giveBack() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = false
	s.startPump()
}

// drain takes all signals that are there.
func (s *Signals) drain() (list []syscall.Signal) {
	var buf [256]byte
	n, _ := unix.Read(s.r, buf[:])
	for _, b := range buf[:max(n, 0)] {
		if b != 0 {
			list = append(list, syscall.Signal(b))
		}
	}
	return list
}

// poll waits up to ms milliseconds (-1: for ever) until fd is readable. It may return early.
func poll(ms, fd int) { unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, ms) }

// wake wakes the reader of the pipe. It never blocks, and a full pipe wakes the reader anyway.
func (s *Signals) wake() { s.post(0) }

func (s *Signals) post(sig syscall.Signal) { unix.Write(s.w, []byte{byte(sig)}) }

func isForwarded(sig syscall.Signal) bool { return slices.Contains(forwarded[:], sig) }

// receive deals with one signal that lockrun got.
func (t *Tree) receive(sig syscall.Signal, now time.Duration) {
	switch {
	case sig == unix.SIGCHLD:
		if !t.ended { // else over counts them
			t.orphans()
		}
	case sig == unix.SIGTSTP: // from a terminal whose foreground group is lockrun's, or from kill
		t.pass(sig)
	case sig == unix.SIGCONT:
		t.resume()
	case isForwarded(sig):
		t.forward(sig, now)
	}
}

// forward passes a signal on, once. The command may ignore it. If it exits, over stops what it leaves behind.
func (t *Tree) forward(sig syscall.Signal, now time.Duration) {
	t.pass(sig)
	if !asksStop(sig) {
		return
	}
	if t.stopped {
		t.pass(unix.SIGCONT)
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

// pass signals the command's group, or what is left of it.
func (t *Tree) pass(sig syscall.Signal) {
	if !t.ended {
		t.signalGroup(sig)
		return
	}
	for _, p := range t.descendants() {
		if p.pgrp == t.pid {
			p.signal(sig)
		}
	}
}

// pipe holds off forks in other goroutines until both ends are close-on-exec.
func pipe(p *[2]int) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := unix.Pipe(p[:]); err != nil {
		return err
	}
	unix.CloseOnExec(p[0])
	unix.CloseOnExec(p[1])
	return nil
}
