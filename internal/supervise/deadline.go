//go:build unix

package supervise

import (
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/boottime"
)

// Deadline is when the tree has to be dead. It starts as never, and it belongs to one Tree at a time. Its methods may be
// called by any goroutine and never block, before Start and after Wait too.
type Deadline struct {
	mu    sync.Mutex // held only over a few instructions and a write that cannot block
	set   bool
	term  time.Duration
	kill  time.Duration
	guard int      // where the guard reads; 0: there is none
	wake  *Signals // the loop that has to look again; nil: there is none
}

// Set makes the tree get TERM at term and KILL at kill, both on the clock of package boottime, and tells the guard. A
// deadline that has passed stays: the guard of a frozen lockrun may have acted on it.
func (d *Deadline) Set(term, kill time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	set, old := d.set, d.kill
	d.set, d.term, d.kill = true, min(term, kill), kill
	d.tell()
	// Only now: between a look at the clock and the write this process may have waited for the processor.
	if set && boottime.Now() >= old {
		d.term, d.kill = old, old
	}
	if d.wake != nil {
		d.wake.wake()
	}
}

// get returns the times, which are far away where there is no deadline.
func (d *Deadline) get() (term, kill time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.set {
		return never, never
	}
	return d.term, d.kill
}

// tell writes the present deadline to the guard.
func (d *Deadline) tell() {
	at := int64(-1)
	if d.set {
		at = millis(d.kill)
	}
	if d.guard != 0 {
		writeMessage(d.guard, msgDeadline, at)
	}
}

// attach makes fd the guard's pipe; 0 for none.
func (d *Deadline) attach(fd int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.guard = fd
	d.tell()
}

// wakes names the loop that a new deadline wakes up.
func (d *Deadline) wakes(s *Signals) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wake = s
}
