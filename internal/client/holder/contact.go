package holder

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
)

const (
	// reportTime is how long a store must have answered a run before that repeats an attempt without a known end. In that
	// time, the host of a job that has ended during an outage can report it.
	reportTime = 4 * time.Second

	// regroupTime is how long runs that have waited for the store give each other to take their places in the queue. The
	// last request of each may have to time out first. If connections were refused, none hangs, and reportTime is enough.
	regroupTime = settling + time.Second
)

// contact is what a run knows about how its store has answered. It decides which backends.Caution the run asks with.
// Times are on the boot clock. A request that hangs may end after the next has begun, hence the mutex.
type contact struct {
	mu sync.Mutex

	answering   bool          // the latest request was answered
	first, last time.Duration // answer since the latest failure
	timedOut    bool          // a request has failed with all its retries
	refused     bool          // a connection was refused, so the store was down even if no request has timed out

	failure error // of the latest request that has failed
	taken   bool  // takeFailure has returned it
	logins  int   // that were refused since the last answer
}

// note notes the result of a request.
func (c *contact) note(err error, now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	answered := !isUnanswered(err)
	if answered && !c.answering {
		c.first = now
	}
	if answered {
		c.logins = 0
	} else {
		c.failure, c.taken = err, false
	}

	c.answering, c.last = answered, now
	c.refused = c.refused || errors.Is(err, syscall.ECONNREFUSED)
}

// noteGap notes that the run stops asking for a while, and so cannot tell whether the store would answer.
func (c *contact) noteGap() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.answering = false
}

// noteOutage notes that a request has failed with all its retries.
func (c *contact) noteOutage(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.timedOut = c.timedOut || !errors.Is(err, backends.ErrThrottled)
	if errors.Is(err, backends.ErrLogin) {
		c.logins++
	}
}

// takeFailure returns the latest request that has failed since the last call, or nil.
func (c *contact) takeFailure() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.taken {
		return nil
	}
	c.taken = true
	return c.failure
}

// lastFailure returns the latest request that has failed, or nil. c may be nil.
func (c *contact) lastFailure() error {
	if c == nil {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	return c.failure
}

// mayBeRotation reports whether err is a refused login that is worth another try.
func (c *contact) mayBeRotation(err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return errors.Is(err, backends.ErrLogin) && c.logins <= maxLogins
}

// wasDown reports whether the store has been away, and not only slow or busy for a moment.
func (c *contact) wasDown() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.timedOut || c.refused
}

// progress returns for how long the store has answered without a failure, and how long other waiters may need to notice.
func (c *contact) progress() (answeredFor, regroup time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.answering {
		answeredFor = c.last - c.first
	}
	if c.refused {
		return answeredFor, reportTime
	}
	return answeredFor, regroupTime
}
