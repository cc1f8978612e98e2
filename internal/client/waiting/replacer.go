package waiting

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// replacerRecheck is how often a run with --replace repeats its lease request while it waits for the
// running job to stop. Repeating the request lets the run give up promptly if an operator pauses the
// key.
const replacerRecheck = 5 * time.Second

// awaitsStop reports whether the run has --replace, and its own key is held by a running job that
// honours stop requests.
func (m *moment) awaitsStop() bool {
	held := m.Refusal
	isRunningJob := held.Key == m.Key && held.Cause.Kind == refusal.Job && !held.Transient

	return m.Replace && isRunningJob && !held.Unstoppable
}

// isStoppedJobsDelay reports whether an additional key is held only by the lock delay of a job that
// the run has stopped. With --slots, the run's own key can have room long before that delay ends.
func (m *moment) isStoppedJobsDelay(held *backends.HeldError) bool {
	cause := held.Cause
	return m.awaitedStop && cause.For == m.Key && cause.Kind != refusal.Job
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
	if !m.awaitedStop || !refused || held.Final {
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
