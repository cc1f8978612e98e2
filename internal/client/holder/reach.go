package holder

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/panics"
	"github.com/lockrun/lockrun/internal/schedule"
)

// This file decides what a run does if its store is down at its start.

const (
	// lastRequest is the least time that a request gets, however soon the wait for the store ends.
	lastRequest = time.Second

	// settling is how long a store that is back may still show the lease of a job that has ended during the outage. The
	// holder's last request may have to time out before it sends the release again.
	settling = backends.DefaultTimeout + time.Second
)

// AwaitingStore returns options with which a run that may wait also waits for a store that is down at its start, from now
// on. onDown hears of each request that fails meanwhile.
//
// With Standby or CatchUp, a refused login is tried for two minutes, since the password may have changed a moment ago.
//
// A run with a schedule, which was started so long ago, waits only until its next tick. So runs do not pile up in a long
// outage. The host's clock decides that, as it decides when the next run starts.
func (o Options) AwaitingStore(expr string, ago time.Duration, onDown func(error)) Options {
	limit := max(o.Wait, o.Standby)
	if limit == 0 && o.CatchUp == 0 {
		return o
	}

	longest := Forever / 2
	if expr != "" {
		longest = min(longest, untilNextTick(expr, ago))
	}

	o.reachBy = o.Now() + min(limit, longest)
	if o.Standby > 0 || o.CatchUp > 0 {
		o.loginBy = o.Now() + longest
	}

	o.onDown, o.contact = onDown, new(contact)
	return o
}

// untilNextTick returns the time until the tick after that of a run which was started so long ago.
func untilNextTick(expr string, ago time.Duration) time.Duration {
	s, err := schedule.Parse(expr)
	if err != nil {
		return 0
	}

	now := time.Now()
	next := s.After(s.Tick(now.Add(-ago)))
	if next.IsZero() {
		return Forever
	}
	return next.Sub(now)
}

// AwaitsStore reports whether the options come from AwaitingStore, and allow a wait.
func (o Options) AwaitsStore() bool { return o.onDown != nil }

// untilReachBy returns how much longer to wait for the store.
func (o Options) untilReachBy() time.Duration { return max(o.reachBy-o.Now(), 0) }

// mayPass reports whether an error may be an outage, rather than a mistake that somebody has to correct.
func mayPass(err error) bool {
	return isUnanswered(err) && !backends.IsPermanent(err) && !errors.Is(err, backends.ErrLocal) && !panics.Is(err)
}

// awaitsStoreFor returns how much longer the run waits for a store that has failed with err.
func (o Options) awaitsStoreFor(err error) time.Duration {
	switch {
	case !o.AwaitsStore():
		return 0
	case o.contact.mayBeRotation(err):
		return max(o.loginBy-o.Now(), 0)
	case mayPass(err):
		return o.untilReachBy()
	}
	return 0
}

// Reach calls ask, which takes no lease, until the store answers or the wait for it is over. It returns how long it has
// waited, which is 0 unless the store was down.
func Reach(ctx context.Context, o Options, ask func(context.Context) error) (waited time.Duration, err error) {
	began := o.Now()
	delays := backends.Backoff{First: 25 * time.Millisecond, Most: time.Second}

	err = ask(ctx)
	for o.awaitsStoreFor(err) > 0 && ctx.Err() == nil {
		o.onDown(err)
		backends.Sleep(ctx, min(pauseAfter(err, &delays), o.awaitsStoreFor(err)))

		bounded, cancel := context.WithTimeout(ctx, max(o.awaitsStoreFor(err), lastRequest))
		o.contact.noteOutage(err)
		err = ask(bounded)
		cancel()

		waited = o.Now() - began
	}

	if o.contact.lastFailure() != nil { // perhaps only during the first call
		waited = o.Now() - began
	}
	return waited, err
}

// reaching reports whether the run has yet to hear what is in its way. A transient refusal does not say that: with several
// stores it may come from a run that waits for the one that is down.
func (a *asker) reaching() bool { return a.AwaitsStore() && !a.outage.reached }

// awaitStore pauses between two requests of a run that waits for its store.
func (a *asker) awaitStore(ctx context.Context, err error) {
	delay := pauseAfter(err, &a.delays)

	a.onDown(err)
	a.outage.reported = true

	if len(a.Others) > 0 {
		_ = abandon(a.store, a.req, quickAbandon) // others may need only the stores that are up
	}
	backends.Sleep(ctx, min(delay, a.awaitsStoreFor(err)))
}

// requestTime limits the next request, so that a run which has waited ends within its time to wait and one timeout.
func (a *asker) requestTime() time.Duration {
	if a.reaching() && a.outage.reported && a.outage.last != nil {
		return min(a.timeout(), max(a.awaitsStoreFor(a.outage.last), lastRequest))
	}

	return min(a.timeout(), max(a.timeout()-a.overrun(), lastRequest))
}

// overrun returns how much the run has used of the one timeout that it gets beyond its time to wait. A store that has never
// failed may take longer to settle a doubt or a transient refusal, so that time does not count.
func (a *asker) overrun() time.Duration {
	failure := a.contact.lastFailure()
	waitForStoreIsOver := failure != nil && a.awaitsStoreFor(failure) == 0

	if a.left() > 0 || (!a.timeUp && !waitForStoreIsOver) {
		return 0
	}
	return max(a.Now()-max(a.began+a.limit, a.reachBy), 0)
}

// noteReached notes that the store has refused the run.
//
// A standby waits for the store for as long as Standby, but for another tick's job only for the shorter Wait. That job may
// have ended during an outage, and its host could not say so. So after an outage the run gets its Wait anew.
func (a *asker) noteReached(refusal *backends.HeldError) {
	awaitedStore := a.AwaitsStore() && (a.refusal == nil || a.untilReachBy() > 0)
	if a.outage.justEnded && awaitedStore && a.Wait < a.Standby {
		a.limit = max(a.limit, min(a.Standby, a.Now()-a.began+max(a.Wait, settling)))
	}

	a.outage.justEnded = false
	a.outage.reached = a.outage.reached || !refusal.Transient
}
