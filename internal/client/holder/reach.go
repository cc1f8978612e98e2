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
// A run with a schedule, which was started so long ago, waits only until its next tick. So runs do not pile up in a long
// outage. The host's clock decides that, as it decides when the next run starts.
func (o Options) AwaitingStore(expr string, ago time.Duration, onDown func(error)) Options {
	limit := max(o.Wait, o.Standby)
	if limit == 0 {
		return o
	}

	if expr != "" {
		limit = min(limit, untilNextTick(expr, ago))
	}

	o.reachBy = o.Now() + min(limit, Forever/2)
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

// Reach calls ask, which takes no lease, until the store answers or the wait for it is over. It returns how long it has
// waited, which is 0 unless the store was down.
func Reach(ctx context.Context, o Options, ask func(context.Context) error) (waited time.Duration, err error) {
	began := o.Now()
	delays := backends.Backoff{First: 25 * time.Millisecond, Most: time.Second}

	err = ask(ctx)
	for o.AwaitsStore() && mayPass(err) && o.untilReachBy() > 0 && ctx.Err() == nil {
		o.contact.noteOutage(err)
		o.onDown(err)
		backends.Sleep(ctx, min(delays.Next(), o.untilReachBy()))

		bounded, cancel := context.WithTimeout(ctx, max(o.untilReachBy(), lastRequest))
		err = ask(bounded)
		cancel()

		waited = o.Now() - began
	}

	if o.contact.wasDown() { // perhaps only during the first call
		waited = o.Now() - began
	}
	return waited, err
}

// reaching reports whether the run has yet to hear what is in its way. A transient refusal does not say that: with several
// stores it may come from a run that waits for the one that is down.
func (a *asker) reaching() bool { return a.AwaitsStore() && !a.outage.reached }

// awaitStore pauses between two requests to a store that has been down since the start.
func (a *asker) awaitStore(ctx context.Context, err error) {
	delay := a.delays.Next()

	a.onDown(err)
	a.outage.reported = true

	if len(a.Others) > 0 {
		_ = abandon(a.store, a.req, quickAbandon) // others may need only the stores that are up
	}
	backends.Sleep(ctx, min(delay, a.untilReachBy()))
}

// requestTime limits the next request.
func (a *asker) requestTime() time.Duration {
	if a.reaching() && a.outage.reported {
		return min(a.timeout(), max(a.untilReachBy(), lastRequest))
	}
	return a.timeout()
}

// noteReached notes that the store has refused the run.
//
// A standby waits for the store for as long as Standby, but for another tick's job only for the shorter Wait. If it has
// spent that on the store, it gets it anew.
func (a *asker) noteReached(refusal *backends.HeldError) {
	firstAnswerAfterOutage := a.reaching() && a.refusal == nil && a.req.Waited > 0
	if firstAnswerAfterOutage && a.Wait < a.Standby {
		a.limit = min(a.Standby, a.Now()-a.began+max(a.Wait, settling))
	}

	a.outage.reached = a.outage.reached || !refusal.Transient
}
