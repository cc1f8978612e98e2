package waiting

import (
	"errors"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Contact is all that a run knows about whether its store answers. The zero value has sent nothing yet.
//
// A request is tried again and again within its timeout. The caller notes each try, and [Next] notes each request.
type Contact struct {
	answering         bool          // the latest try was answered
	firstUp, latestUp time.Duration // the answers since the latest failure
	downSince         time.Duration // the first of the latest requests that have failed in a row

	failure  error // of the latest try that has failed
	failures int
	logins   int // that were refused since the last answer
	worst    trouble
}

// trouble says how sure it is that the store has been away, and not only slow or busy for a moment.
type trouble int

const (
	none     trouble = iota
	timedOut         // a request has failed with all its tries
	refused          // a connection was refused, so no request hangs
)

// Tried notes the result of one try.
func (c *Contact) Tried(err error, now time.Duration) {
	if KindOf(err) == Unanswered {
		c.answering, c.failure = false, err
		c.failures++
		if errors.Is(err, syscall.ECONNREFUSED) {
			c.worst = refused
		}
		return
	}

	if !c.answering {
		c.answering, c.firstUp = true, now
	}
	c.latestUp, c.logins = now, 0
}

// LookedAway notes that the run stops asking for a while, and so cannot tell whether the store would answer.
func (c *Contact) LookedAway() { c.answering = false }

// Failure returns the error of the latest try that has failed, or nil if none has.
func (c Contact) Failure() error { return c.failure }

// requestFailed notes that a request has failed with all its tries.
func (c *Contact) requestFailed(err error) {
	if !errors.Is(err, backends.ErrThrottled) {
		c.worst = max(c.worst, timedOut)
	}
	if errors.Is(err, backends.ErrLogin) {
		c.logins++
	}
}

// answeredFor returns for how long the store has answered without a failure.
func (c Contact) answeredFor() time.Duration {
	if !c.answering {
		return 0
	}
	return c.latestUp - c.firstUp
}
