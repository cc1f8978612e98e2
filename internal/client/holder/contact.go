package holder

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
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
	refused     bool          // a connection was refused. A server may restart, and lose its data, faster than a request times out
}

// note notes the result of a request.
func (c *contact) note(err error, now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	answered := !isUnanswered(err)
	if answered && !c.answering {
		c.first = now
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
}

// wasDown reports whether the store has been away, and not only slow or busy for a moment. c may be nil.
func (c *contact) wasDown() bool {
	if c == nil {
		return false
	}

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

// caution returns what the run has to doubt now, and how soon the first of these doubts ends.
func (a *asker) caution() (c backends.Caution, left time.Duration) {
	answeredFor, regroup := a.contact.progress()
	waitedForStore := a.contact.wasDown() && max(a.Wait, a.Standby) > 0

	left = Forever
	lasts := func(d time.Duration) bool {
		if answeredFor < d {
			left = min(left, d-answeredFor)
		}
		return answeredFor < d
	}

	c.Unreported = a.req.RunID != "" && lasts(reportTime)
	c.Unordered = waitedForStore && !a.queued && !a.req.Replace && lasts(regroup)

	// A lease that the store has lost was last renewed before the store came back. So its job is dead one TTL after that.
	c.Empty = waitedForStore && lasts(a.req.TTL)

	return c, left
}

// cautionForWait returns the doubts with which the run waits after its latest refusal, and how long it may wait before it
// has to ask again without them. Doubts that are not in its way now stay out of the wait, which may last much longer.
func (a *asker) cautionForWait() (backends.Caution, time.Duration) {
	c, left := a.caution()

	switch {
	case !cause.Of(a.refusal).IsDoubt() && !c.Unordered:
		return backends.Caution{}, Forever
	case c != a.req.Caution: // a doubt has ended since the request was sent
		return c, 0
	}
	return c, left
}
