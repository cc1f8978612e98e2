package holder

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// PendingRelease is a release that got no response, in a form that another process on this host
// can repeat. Its times are on the boot clock.
type PendingRelease struct {
	End     backends.End
	EndedAt time.Duration // when the job ended

	From, Until time.Duration // when the release may be repeated; the lease expires at Until

	HoldsAdvisory bool // an optional store has granted its lease; see [Advisory]
}

// Pending returns the release that a store has left unanswered, or nil. It also returns nil if
// Release has not been called, or if the lease expires before the release could be repeated.
func (l *Lease) Pending() *PendingRelease {
	if p := l.pending.Load(); p != nil && max(p.From, l.options.Now()) < p.Until {
		return p
	}
	return nil
}

// notePending saves the release for Pending if result shows that it is still owed to a store.
func (r *report) notePending(result delivery) {
	if (!isUnanswered(result.err) && !result.Unanswered) || panics.Is(result.err) {
		return
	}

	p := &PendingRelease{End: r.end, EndedAt: r.endedAt, From: r.options.Now(), Until: r.Deadlines().Expiry}
	p.HoldsAdvisory = holdsAdvisory(r.granted)

	// Another process does not know how often this one has sent a rejected password.
	if r.passwordRejected.Load() || result.PasswordRejected || errors.Is(r.Cause(), backends.ErrLogin) {
		p.From += backoff.Window
	}
	r.pending.Store(p)
}
