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

	failure  error // of the latest try that has failed
	failures int
	worst    severity

	passwordRejected bool // by any try

	downSince  time.Duration // the first of the latest requests that have failed in a row
	inError    bool          // the latest of them had an error that is no outage, and the store has refused nothing since
	errorSince time.Duration // when that began
}

// trouble says how sure it is that the store has been away.
type severity int

const (
	none        severity = iota
	tryFailed            // a try has met an outage, but the store may only be slow or busy
	failed               // a request has failed with all its tries, or the run has got no place in the queue
	unreachable          // a connection was refused, so no request hangs
)

// Tried notes the result of one try.
func (c *Contact) Tried(err error, now time.Duration) {
	if KindOf(err) != Unanswered {
		c.answered(now)
		return
	}

	c.answering, c.failure = false, err
	c.failures++
	c.passwordRejected = c.passwordRejected || errors.Is(err, backends.ErrLogin)

	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		c.worst = unreachable
	case isOutage(err):
		c.worst = max(c.worst, tryFailed)
	}
}

func (c *Contact) answered(now time.Duration) {
	if !c.answering {
		c.answering, c.firstUp = true, now
	}
	c.latestUp = now
}

// StopObserving notes that the run stops asking for a while, and so cannot tell whether the store would answer.
func (c *Contact) StopObserving() { c.answering = false }

// HasFailed reports whether any try has failed.
func (c *Contact) HasFailed() bool { return c.failures > 0 }

// requestFailed notes that a request has failed with all its tries. again says that the one before it has failed too.
func (c *Contact) requestFailed(err error, now time.Duration, again bool) {
	if !again {
		c.downSince = now
	}

	if !c.inError {
		c.errorSince = now
	}
	c.inError = !isOutage(err)

	c.noteOutage()
}

// noteOutage notes that the run has had to wait for its store.
func (c *Contact) noteOutage() { c.worst = max(c.worst, failed) }

// refused notes that the store has said what is in the way, so an error is over. A doubt does not show that: it comes from a
// read, and the error may be a missing right to write.
func (c *Contact) refused() { c.inError = false }

// answeredFor returns for how long the store has answered without a failure.
func (c *Contact) answeredFor() time.Duration {
	if !c.answering {
		return 0
	}
	return c.latestUp - c.firstUp
}
