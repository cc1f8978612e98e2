package waiting

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// With --on-unavailable run or fallback, the job starts although the store fails. It must not start beside a job that the run
// has seen, or during a pause. So the run waits until that must be over.

// ErrLastSeen means that a wait has ended in an outage, and that what was in the way may still last. That is no refusal, since
// it may as well be over. But neither may the work start without a lease.
var ErrLastSeen = errors.New("the lease or pause that was seen last may still last")

// lastSeen returns what was in the way before the store failed, and when that must be over.
func (m *moment) lastSeen() (_ *backends.HeldError, over time.Duration) {
	if m.IfDown != Continues || m.Refusal == nil {
		return nil, noWait
	}

	seen := m.answer.LastSeen
	if seen == nil && m.Refusal.Paused { // the store's memory lacks a pause that only a probe has shown
		seen = m.Refusal
	}

	switch {
	case seen == nil:
		return nil, noWait
	case seen.Until.IsZero():
		return seen, Forever
	}
	return seen, m.Store.downSince + seen.Left
}

// lastSeenDeadline returns until when the run waits for that.
func (m *moment) lastSeenDeadline() time.Duration {
	_, over := m.lastSeen()
	return min(over, m.keyDeadline())
}

// withLastSeen adds ErrLastSeen to the error with which a run gives up, if it applies.
func (m *moment) withLastSeen(failure error) error {
	seen, over := m.lastSeen()
	if m.now >= over {
		return failure
	}

	what := fmt.Sprintf("the job on %s may still run", seen.Holder)
	if seen.Paused {
		what = fmt.Sprintf("the pause by %s may still hold", seen.Holder)
	}
	return backends.InWords(fmt.Sprintf("%v; %s, so --on-unavailable does not apply", failure, what), errors.Join(failure, ErrLastSeen))
}
