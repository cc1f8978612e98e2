package waiting

import (
	"errors"
	"syscall"
	"time"
)

// Contact tracks the availability of the store as one run has observed it. The zero value means
// that no request has been sent.
//
// A request consists of one or more tries within its timeout. The caller records the result of each
// try with Tried, and [Next] records the result of the whole request.
type Contact struct {
	answering         bool          // the store responded to the latest try
	firstUp, latestUp time.Duration // times of the first and latest responses since the last failure

	failure  error // the error of the latest failed try
	failures int
	worst    severity
	lockout  lockout

	downSince  time.Duration // when the current series of failed requests began
	inError    bool          // the latest failure was an error other than an outage, such as a rejected password
	errorSince time.Duration // when inError became true
}

// severity ranks the evidence that the store has been unavailable, from weakest to strongest.
type severity int

const (
	none        severity = iota
	tryFailed            // one try failed, but the store may only be slow or busy
	failed               // every try of a request failed, or the run could not create its queue entry
	unreachable          // a connection was refused, so requests fail quickly instead of hanging
)

// Tried records whether the store responded. Call it each time a request returns, including each
// retry.
func (c *Contact) Tried(err error, now time.Duration) {
	c.lockout.tried(err, now)
	if KindOf(err) != Unanswered {
		c.answered(now)
		return
	}

	c.answering, c.failure = false, err
	c.failures++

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

// StopObserving records that the run will send no requests for a while. An outage during that time
// would go unnoticed, so c.answeredFor starts again from zero at the store's next response.
func (c *Contact) StopObserving() { c.answering = false }

// HasFailed reports whether any request to the store has failed, even if a retry then succeeded.
func (c *Contact) HasFailed() bool { return c.failures > 0 }

// requestFailed records that a request has failed despite any retries. `again` is true if the
// previous request failed too.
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

// noteOutage records that the store has been unavailable, and not merely slow, at some point during
// this run.
func (c *Contact) noteOutage() { c.worst = max(c.worst, failed) }

// refused clears the error state after the store has refused a lease because the key is held or
// paused. That is a normal response, so any earlier error, such as a missing permission, is
// considered resolved.
//
// Do not call it if the store refused a free key because of a recent outage ([Settling]). That
// response involves no write, so the run might still lack write permission.
func (c *Contact) refused() { c.inError = false }

// answeredFor returns how long the store has been responding without a failure.
func (c *Contact) answeredFor() time.Duration {
	if !c.answering {
		return 0
	}
	return c.latestUp - c.firstUp
}
