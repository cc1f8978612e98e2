package waiting

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

const (
	// replacerRecheck is how often a run with --replace repeats its lease request while it waits
	// for the running job to stop. Repeating the request lets the run give up promptly if an
	// operator pauses the key.
	replacerRecheck = 5 * time.Second

	// stopNotice is how long a run with --replace waits for the current lease holder to confirm
	// that it will stop its job. With some stores the holder finds the stop request only by
	// polling, so stopNotice must cover the longest polling interval.
	stopNotice = 25 * time.Second
)

// replacer tracks, for a run with --replace, whether the current holder honours stop requests.
type replacer struct {
	awaitedStop bool // the run has waited for a running job to stop

	stoppable int64 // the token of a holder that is known to honour stop requests

	unconfirmed      int64         // the token of a holder that has not yet confirmed that it honours stop requests
	unconfirmedAfter time.Duration // how long the run had waited when it first saw the unconfirmed holder
}

// limitFor returns how long, in total, a run with --replace waits for the current lease holder to
// stop. If the holder honours stop requests, the wait is unlimited, because the holder will either
// stop or lose its lease.
func (r *replacer) limitFor(holder *backends.HeldError, waited time.Duration) time.Duration {
	willStop := !holder.Unstoppable || holder.Token == r.stoppable

	switch {
	case willStop:
		r.stoppable = holder.Token
		return Forever
	case !holder.MayObey:
		return 0
	case holder.Token != r.unconfirmed:
		r.unconfirmed, r.unconfirmedAfter = holder.Token, waited
	}
	return r.unconfirmedAfter + stopNotice
}

// awaitsStop reports whether the run has --replace, and its own key is held by a running job that
// may honour a stop request.
func (m *moment) awaitsStop() bool {
	held := m.Refusal
	isRunningJob := held.Key == m.Key && refusal.Of(held).Kind == refusal.Job && !held.Transient

	return m.Replace && isRunningJob && (!held.Unstoppable || held.MayObey)
}

// isStoppedJobsDelay reports whether an additional key is held only by the lock delay of a job that
// the run has stopped. With --slots, the run's own key can have room long before that delay ends.
func (m *moment) isStoppedJobsDelay(held *backends.HeldError) bool {
	cause := refusal.Of(held)
	return m.replacer.awaitedStop && cause.For == m.Key && cause.Kind != refusal.Job
}

// UnreplacedError wraps the refusal of a run with --replace that waited for a running job to stop,
// and then gave up on an additional key. Unlike an ordinary skip, it may leave the job unfinished.
type UnreplacedError struct {
	error
	Blocker *backends.HeldError // the refusal of the additional key
}

func (e UnreplacedError) Unwrap() error { return e.error }

// blockerAfterStop returns the refusal of the additional key on which a run gives up with err after
// it has waited for a running job to stop. It returns nil for any other result.
func (m *moment) blockerAfterStop(err error) *backends.HeldError {
	held, refused := errors.AsType[*backends.HeldError](err)
	if !m.replacer.awaitedStop || !refused || held.Final {
		return nil
	}

	// If the job is still stopping, the final request reports the run's own key, although the
	// refusal before it is what ended the wait.
	for _, blocker := range []*backends.HeldError{held, m.Refusal} {
		if blocker.Key != m.Key {
			return blocker
		}
	}
	return nil
}
