package holder

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// waiter runs the loop in which a run waits for its key or its store. Package waiting chooses each
// step, and the waiter executes it.
type waiter struct {
	Options
	run  waiting.Run
	seen waiting.Seen

	delays         backoff.Delays
	outageReported bool
}

// operation is the task that a waiter retries: either determining which tick the run is for, or
// acquiring a lease. Its methods perform the store requests.
type operation interface {
	ask(ctx context.Context, step waiting.Step) waiting.Answer
	queue(ctx context.Context, step waiting.Step) waiting.Answer

	// keyBusy is called for each refusal after which the run waits.
	keyBusy(context.Context, *backends.HeldError)

	// lastSeen returns the longest lease or pause that blocked the run at the latest read of each
	// key, or nil.
	lastSeen() *backends.HeldError

	// reservation returns what became of other runs' provisional leases for the same tick.
	reservation() core.Reservation

	// These three methods release anything that the requests have acquired. leave is called before
	// a retry, giveUp when the run stops waiting, and withdraw when the context is cancelled.
	leave()
	giveUp(why error)
	withdraw() error
}

// newWaiter returns a waiter for req. The time in req.Waited counts towards the limit on waiting
// for the key.
func newWaiter(req backends.Request, o Options) *waiter {
	if o.contact == nil {
		o.contact = new(contact)
	}

	run := waiting.Run{
		Key: req.Key, HasRunID: req.RunID != "", Replace: req.Replace, StandsBy: req.Standby,
		Wait: o.Wait, Standby: o.Standby, CatchUp: o.CatchUp, Timeout: o.timeout(),
		IfDown: o.policy(), OnTerminal: o.OnTerminal, SeveralKeys: len(o.With) > 0, SeveralStores: len(o.Others) > 0,
		KeyWaitStart: o.Now() - req.Waited, StoreWaitStart: o.started, NextTick: o.nextTick,
	}

	return &waiter{Options: o, run: run, delays: backoff.Delays{First: 25 * time.Millisecond, Most: time.Second}}
}

// loop retries op, waiting between tries, until op succeeds or the run gives up. It returns nil on
// success, and otherwise the latest error.
func (w *waiter) loop(ctx context.Context, op operation) (latest error) {
	var answer waiting.Answer
	retryCtx := ctx // after a failure, retryCtx tells the backoff when the run will give up

	for {
		step := w.next(answer, op)
		w.notify(ctx, step, op)

		switch step.Do {
		case waiting.End:
			return step.Err

		case waiting.GiveUp:
			op.giveUp(step.Err)
			return step.Err

		case waiting.Ask:
			if latest != nil && ctx.Err() != nil {
				return withdrawn(op, latest)
			}

			answer = w.within(retryCtx, step, op.ask)
			latest, retryCtx = answer.Err, ctx

			if mayHoldLease := latest == nil || isUnanswered(latest); mayHoldLease && ctx.Err() != nil {
				return withdrawn(op, latest, ctx.Err())
			}

		case waiting.Queue:
			answer = w.within(ctx, step, op.queue)

		case waiting.Sleep:
			if step.Leave {
				op.leave()
			}
			if step.Err != nil && step.Until != Forever {
				retryCtx = backoff.WithDeadline(ctx, step.Until-w.Now())
			}
			retry.Sleep(ctx, min(backoff.Limit(retryCtx, w.delays.Next()), step.Until-w.Now()))
			answer = waiting.Answer{}
		}
	}
}

// withdrawn cleans up a cancelled operation. It returns the cleanup error, or else the first
// non-nil error in errs.
func withdrawn(op operation, errs ...error) error {
	return cmp.Or(op.withdraw(), cmp.Or(errs...))
}

func (w *waiter) next(answer waiting.Answer, op operation) (step waiting.Step) {
	answer.Reservation = op.reservation()
	if w.Continues {
		answer.LastSeen = op.lastSeen()
	}

	w.contact.update(func(store *waiting.Contact) {
		w.seen.Store = *store
		w.seen, step = waiting.Next(w.run, w.seen, answer, w.Now())
		*store = w.seen.Store
	})
	return step
}

// caution returns the flags to send with the next lease request. Just after an outage, they let the
// store refuse the lease even if the key is free, so that other runs have time to report their
// results and rejoin the queue. See [waiting.Caution].
func (w *waiter) caution() backends.Caution {
	w.contact.update(func(store *waiting.Contact) { w.seen.Store = *store })
	return waiting.Caution(w.run, w.seen, w.Now())
}

// notify invokes the callback that corresponds to step.Notice, if that callback is set. Package
// waiting does not know which callbacks are set, so any notice can occur with any options.
func (w *waiter) notify(ctx context.Context, step waiting.Step, op operation) {
	switch step.Notice {
	case waiting.KeyBusy:
		op.keyBusy(ctx, w.seen.Refusal)

	case waiting.StoreDown:
		if w.onDown != nil {
			w.onDown(step.Err)
		}
		w.outageReported = true

	case waiting.StoreLost:
		if !w.outageReported && w.OnOutage != nil {
			w.OnOutage(step.Err)
		}
		w.outageReported = true
	}
}

// within calls the callback with a context that expires at step.Until.
func (w *waiter) within(ctx context.Context, step waiting.Step, do func(context.Context, waiting.Step) waiting.Answer) waiting.Answer {
	if step.Until == Forever {
		return do(ctx, step)
	}

	withTimeout := context.WithTimeout
	if step.Do == waiting.Ask { // time spent on DNS lookups extends a request's timeout, but not the wait for a key
		withTimeout = dial.WithTimeout
		usedBefore := dial.AllowanceUsed(ctx)
		defer func() { w.seen.ExtendTimeout(dial.AllowanceUsed(ctx) - usedBefore) }()
	}

	ctx, cancel := withTimeout(ctx, step.Until-w.Now())
	defer cancel()

	return do(ctx, step)
}

// contact protects a waiting.Contact with a mutex, because a slow request may return while its
// retry is running.
type contact struct {
	mu    sync.Mutex
	store waiting.Contact
}

func (c *contact) update(change func(*waiting.Contact)) {
	c.mu.Lock()
	defer c.mu.Unlock()

	change(&c.store)
}

func (c *contact) tried(err error, now time.Duration) {
	c.update(func(store *waiting.Contact) { store.Tried(err, now) })
}

// hasFailed reports whether any request to the store has failed, even if a retry then succeeded.
func (c *contact) hasFailed() (failed bool) {
	c.update(func(store *waiting.Contact) { failed = store.HasFailed() })
	return failed
}

// isUnanswered reports whether err is a failure that leaves it unknown whether the request took
// effect.
func isUnanswered(err error) bool { return waiting.KindOf(err) == waiting.Unanswered }
