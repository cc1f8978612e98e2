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

// forwarded is what reaches COMMAND through lockrun. Never URG, with which Go's runtime interrupts its own threads.
var forwarded = [...]syscall.Signal{
	unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGCONT,
}

// asksStop tells whether the signal asks for the end of the tree.
func asksStop(sig syscall.Signal) bool {
	switch sig {
	case unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM:
		return true
	}
	return false
}

// Signals are the signals that lockrun passes on. There is one per process. Each one arrives as a byte in a pipe; a
// zero is a wake-up and no signal. As long as a Tree is being waited for the bytes are the loop's, and before and after
// they go to the channel of C, if anybody asked for it.
type Signals struct {
	r, w int
	origin

	mu      sync.Mutex
	ch      chan syscall.Signal
	asked   bool // somebody listens to ch
	pumping bool // a goroutine moves signals from the pipe into ch
	busy    bool // a Tree reads the pipe
}

// Listen starts catching HUP INT QUIT TERM USR1 USR2 WINCH CONT, except those that were ignored when lockrun was
// started, which stay so. It is called once, before the lease is asked for, so that nothing is lost. Nobody else may
// ask for these signals, or for CHLD and TSTP, by os/signal.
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

// C is where signals arrive while no Tree is being waited for: before Start and after Wait. It is always the same
// channel. One that nobody took from it before Start is forwarded after Start.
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

// deliver moves what has arrived into the channel; false: the pipe is a Tree's now.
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

// poll waits until the descriptor can be read, for at most so many milliseconds (-1: without end). It may also return for
// no reason.
func poll(ms, fd int) { unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, ms) }

// wake makes whoever reads the pipe look up. It never blocks: a full pipe wakes as well.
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

// forward passes a signal on, once. Whether COMMAND obeys is its own affair; what outlives it is stopped by over.
func (t *Tree) forward(sig syscall.Signal, now time.Duration) {
	t.pass(sig)
	if !asksStop(sig) {
		return
	}
	if t.stopped {
		t.pass(unix.SIGCONT)
		t.stopped = false
	}
	if t.cause == CauseNone {
		t.cause = CauseSignal
	}
	if t.ended {
		t.stop(now)
	}
}

// pass sends to COMMAND's group, or to those of it who outlived COMMAND.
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
