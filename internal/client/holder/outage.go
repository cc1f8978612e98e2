package holder

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file decides what a waiter does while its store gives no answer.

// In a rotation, the password file may change later than the server. So a waiter tries a refused login again, but slowly:
// some servers block a host that keeps failing.
const (
	loginPause = 5 * time.Second
	maxLogins  = 24
)

// outage is what an asker knows about the silence of its store.
type outage struct {
	ongoing   bool          // the latest request got no answer
	since     time.Duration // when the latest outage began, on the boot clock
	reported  bool          // the caller has heard of an outage
	last      error         // the latest failure
	justEnded bool          // the store has failed since the latest refusal
	reached   bool          // the store has said what is in the way; see asker.reaching
}

func (o *outage) note(ongoing bool, now time.Duration) {
	if ongoing && !o.ongoing {
		o.since = now
	}
	o.ongoing = ongoing
}

// sitOut pauses after a request without an answer. It reports false, at once, if the run has to give up instead.
func (a *asker) sitOut(ctx context.Context, err error) bool {
	a.contact.noteOutage(err)
	a.outage.last, a.outage.justEnded, a.doubting = err, true, false

	switch {
	// The store went down during the wait...
	case !a.reaching() && a.outlasts(err):

	// ...or the run may wait for its store, whatever was in its way...
	case a.awaitsStoreFor(err) > 0:
		a.awaitStore(ctx, err)
		return true

	// ...or the caller would start the work without a lease, beside a job that may still run.
	case a.lastSeen() != nil && a.left() > 0:

	default:
		return false
	}

	a.reportOutage(err)
	backends.Sleep(ctx, min(pauseAfter(err, &a.delays), a.left()))
	return true
}

// outlasts reports whether a waiter keeps waiting although the store has not answered.
func (a *asker) outlasts(err error) bool {
	// A store that throttles is known to be there, like one that has refused the run before.
	storeExists := a.refusal != nil || errors.Is(err, backends.ErrThrottled)

	// A standby waits whatever its caller does about outages, because it knows that another host is doing its work.
	callerWaits := a.OnOutage != nil && !a.GoesOn
	standsBy := a.req.Standby && sameRun(a.refusal)

	mayEnd := !backends.IsPermanent(err) || a.contact.mayBeRotation(err)

	return storeExists && (callerWaits || standsBy) && mayEnd && !a.waitsOnlyForStop() && a.left() > 0
}

func (a *asker) reportOutage(err error) {
	if !a.outage.reported && a.OnOutage != nil {
		a.OnOutage(err)
	}
	a.outage.reported = true
}

// lastSeen returns what was in the way before the outage, if that may still last and the caller would start the work.
func (a *asker) lastSeen() *backends.HeldError {
	if !a.GoesOn || a.refusal == nil {
		return nil
	}

	seen := a.store.LastSeen(a.req)
	if seen == nil && a.refusal.Paused && !a.vetoed { // the store's memory lacks a pause that only a probe has shown
		seen = a.refusal
	}
	if seen == nil {
		return nil
	}

	surelyOver := !seen.Until.IsZero() && a.Now() >= a.outage.since+seen.Left
	if surelyOver {
		return nil
	}
	return seen
}

// pauseAfter returns how long to leave a store alone that has failed.
func pauseAfter(err error, delays *backends.Backoff) time.Duration {
	if backends.IsPermanent(err) {
		return loginPause
	}
	return delays.Next()
}

// ErrLastSeen means that a wait has ended in an outage, and that what was in the way may still last. That is no refusal, since
// it may as well be over. But neither may the work start without a lease.
var ErrLastSeen = errors.New("the lease or pause that was seen last may still last")

// giveUp ends the wait during an outage.
func (a *asker) giveUp(outage error) error {
	seen := a.lastSeen()
	_ = abandon(a.store, a.req, min(quickAbandon, a.timeout())) // if this fails too, the lease expires

	if seen == nil {
		return outage
	}

	what := fmt.Sprintf("the job on %s may still run", seen.Holder)
	if seen.Paused {
		what = fmt.Sprintf("the pause by %s may still hold", seen.Holder)
	}
	return backends.InWords(fmt.Sprintf("%v; %s, so --on-unavailable does not apply", outage, what), errors.Join(outage, ErrLastSeen))
}
