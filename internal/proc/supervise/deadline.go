//go:build unix

package supervise

import (
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Deadline is the time by which all of a job's processes must be dead. The zero value means no
// deadline. Only one Tree may use a Deadline at a time. Any goroutine may call Set, which does not
// block.
type Deadline struct {
	mu    sync.Mutex // never held across a blocking operation
	set   bool
	term  time.Duration
	kill  time.Duration
	guard helper
	wake  func() // wakes the loop in Tree.Wait; may be nil
}

// Set sets the times at which the job receives SIGTERM (`term`) and SIGKILL (`kill`), as values of
// boottime.Now. It also sends the SIGKILL deadline to the guard (watchdog) process. A SIGKILL
// deadline that has passed cannot be extended, because the guard may already have killed the job.
func (d *Deadline) Set(term, kill time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	set, old := d.set, d.kill
	d.set, d.term, d.kill = true, min(term, kill), kill
	d.send()
	// A deadline cannot be extended once it has passed, because the guard process may already have
	// killed the job. In that case, go back to the old deadline.
	//
	// This check must follow d.send. If it came first, the old deadline could pass between the
	// check and the send.
	if set && boottime.Now() >= old {
		d.term, d.kill = old, old
	}
	if d.wake != nil {
		d.wake()
	}
}

// get returns the times at which to send SIGTERM and SIGKILL. If no deadline is set, both are
// infinitely far in the future.
func (d *Deadline) get() (term, kill time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.set {
		return never, never
	}
	return d.term, d.kill
}

// send sends the SIGKILL deadline to the guard (watchdog) process, if there is one.
func (d *Deadline) send() {
	if d.set && d.guard.pid != 0 {
		d.guard.Send(guard.Deadline, int64(d.kill))
	}
}

// attach sends the current deadline and all future deadlines to the guard g. Pass the zero helper
// to stop sending.
func (d *Deadline) attach(g helper) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.guard = g
	d.send()
}

// onChange registers wake to be called whenever the deadline is set. wake must not block.
func (d *Deadline) onChange(wake func()) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.wake = wake
}
