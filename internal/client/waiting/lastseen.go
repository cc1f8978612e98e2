package waiting

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// With --on-unavailable run or fallback, the job starts even if the store is unavailable. However,
// if the run saw another run's lease or a pause before the outage, it first waits for that lease or
// pause to expire.

// ErrLastSeen means that the wait ended during an outage, and that a lease or pause seen earlier
// may still be in effect. The job must not start without a lease. The run does not count as skipped
// either, because the key may in fact be free.
var ErrLastSeen = errors.New("a lease or pause seen before the outage may still be in effect")

// lastSeen returns the lease or pause that blocked the run before the store failed, and the time at
// which it expires.
func (m *moment) lastSeen() (_ *backends.HeldError, over time.Duration) {
	if m.IfDown != Continues {
		return nil, noWait
	}

	// LastSeen does not include a pause that was found only in an additional store.
	seen := m.answer.LastSeen
	if m.Refusal != nil && m.Refusal.Paused && (seen == nil || m.vetoed) {
		seen = core.Longest(seen, m.Refusal)
	}

	switch {
	case seen == nil:
		return nil, noWait
	case seen.Until.IsZero():
		return seen, Forever
	}
	return seen, m.Store.downSince + seen.Left
}

// lastSeenDeadline applies to a run that was blocked by a lease or pause when the store failed. It
// returns the time at which that lease or pause expires, or the run's deadline for getting the key
// if that is earlier.
func (m *moment) lastSeenDeadline() time.Duration {
	_, over := m.lastSeen()
	return min(over, m.keyDeadline())
}

// withLastSeen prevents --on-unavailable from starting the job if the key was held or paused before
// the store failed, and may still be. It does so by adding ErrLastSeen to the store's error,
// `failure`.
func (m *moment) withLastSeen(failure error) error {
	seen, over := m.lastSeen()
	if m.now >= over {
		return failure
	}

	what := fmt.Sprintf("the job on %s may still be running", seen.Holder)
	switch {
	case seen.Paused:
		what = fmt.Sprintf("the pause by %s may still be in effect", seen.Holder)
	case seen.Reason == backends.MinimumHold, strings.HasPrefix(seen.Reason, backends.LockDelay):
		what = fmt.Sprintf("the lock of the finished run on %s may still be held", seen.Holder)
	}
	return reword.Wrap(fmt.Sprintf("%v; %s, so --on-unavailable does not apply", failure, what), errors.Join(failure, ErrLastSeen))
}
