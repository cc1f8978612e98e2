package waiting

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// After a rejected password, the settling period is longer than a request timeout, so it does not
// fit into the time by which a run may normally overrun its limit. This file decides whether the
// run may complete the period anyway.

// lockout describes the latest period in which the store rejected the run's password.
type lockout struct {
	state lockoutState
	since time.Duration // the time of the period's first rejection
}

type lockoutState int

const (
	neverRejected    lockoutState = iota
	lockedOut                     // the store has not responded normally since the rejection
	loggedIn                      // the password is accepted again, and no try has failed since
	failedAfterLogin              // the password was accepted again, but a later try failed
)

// tried updates the state with the result of one try.
func (l *lockout) tried(err error, now time.Duration) {
	failed := KindOf(err) == Unanswered

	switch {
	case errors.Is(err, backends.ErrLogin) && l.state != lockedOut:
		*l = lockout{state: lockedOut, since: now}
	case !failed && l.state == lockedOut:
		l.state = loggedIn
	case failed && l.state == loggedIn:
		l.state = failedAfterLogin
	}
}

// holderLoginTime is how long after a run's first rejection the holder may need to log in and
// report its result. It exceeds errorTime because the holder may have been rejected slightly later.
// The margin must stay below ReportTime, or it would also exclude a run that logs in on schedule.
const holderLoginTime = errorTime + ReportTime - time.Second

// mayFinishSettling reports whether the run may complete its settling period past its time limit.
//
// The holder was probably locked out too, and may have finished its job. It can wait errorTime
// before it sends its password again, whereas this run may have logged in early to meet its own
// deadline. A period that ends sooner could therefore repeat a finished job.
//
// Any failure after the login ends the exception, so the run gains at most one period.
func (m *moment) mayFinishSettling() bool {
	settledAt := m.Store.firstUp + m.reportTime()
	return m.Store.lockout.state == loggedIn && settledAt >= m.Store.lockout.since+holderLoginTime
}

// unsettledError returns the error of a run that has no time to complete its settling period.
func (m *moment) unsettledError() error {
	failure := m.Store.failure
	if m.Store.lockout.state != loggedIn {
		return failure
	}

	const why = "the password is accepted again, but the result of the earlier attempt is unknown"
	unknown := &backends.Error{
		Op:        "take the lease",
		Err:       backends.InWords(why, failure),
		Remedy:    "check the history in two minutes, because that attempt may still be reported",
		Permanent: true, // the store is available
	}
	if named, ok := errors.AsType[*backends.Error](failure); ok {
		unknown.Backend = named.Backend
	}
	return unknown
}
