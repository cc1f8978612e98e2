package waiting

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// After a rejected password, the settling period is longer than a request timeout, so it does not
// fit into the time by which a run may normally overrun its limit. This file decides whether the
// run may overrun its limit further, in which case it must also wait for the holder's next login.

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
	awaitingHolder                // like loggedIn, but the settling period has been extended to holderLoginTime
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
	case failed && (l.state == loggedIn || l.state == awaitingHolder):
		l.state = failedAfterLogin
	}
}

// holderLoginTime is how long after this run's login the holder may need to log in and report its
// result. The holder may have been rejected until just before that login, and can wait errorTime
// before it sends its password again.
const holderLoginTime = errorTime + ReportTime

// shouldAwaitHolder reports whether a run that has no time to complete its settling period should
// extend that period to holderLoginTime instead of giving up. That applies only if the lockout has
// already used up errorTime; a run that logged in early to meet its own deadline still gives up.
//
// Any failure after the login ends the exception, so the run gains at most one period.
func (m *moment) shouldAwaitHolder() bool {
	settledAt := max(m.Store.firstUp+m.reportTime(), m.now)
	outOfTime := settledAt >= m.wokeAt+m.Timeout

	return m.Store.lockout.state == loggedIn && outOfTime && settledAt >= m.Store.lockout.since+errorTime
}

// DisplacedError wraps the refusal of a run that lost its key to a different run or a pause while
// it waited for the holder to log in. Unlike an ordinary skip, it may leave the job unfinished.
type DisplacedError struct{ error }

func (e DisplacedError) Unwrap() error { return e.error }

func (m *moment) displacedBy(err error) bool {
	held, refused := errors.AsType[*backends.HeldError](err)
	return m.Store.lockout.state == awaitingHolder && refused && !held.SameRun && !held.Final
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
		Err:       reword.Wrap(why, failure),
		Remedy:    "check the history in two minutes, because that attempt may still be reported",
		Permanent: true, // the store is available
	}
	if named, ok := errors.AsType[*backends.Error](failure); ok {
		unknown.Backend = named.Backend
	}
	return unknown
}
