//go:build unix

package supervise

import (
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/boottime"
)

// Deadline is when the tree must be dead. The zero value means never. It belongs to one Tree at a time. Any goroutine may set
// it at any time, without blocking.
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
	d.send()
	// Read the clock after the write, because this process may have been descheduled in between.
	if set && boottime.Now() >= old {
		d.term, d.kill = old, old
	}
	if d.wake != nil {
		d.wake.wake()
	}
}

// get returns never if there is no deadline.
func (d *Deadline) get() (term, kill time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.set {
		return never, never
	}
	return d.term, d.kill
}

// send writes the current deadline to the guard.
func (d *Deadline) send() {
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
	d.send()
}

// wakes sets the loop that a new deadline wakes up.
func (d *Deadline) wakes(s *Signals) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wake = s
}
