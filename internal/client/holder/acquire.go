package holder

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

const (
	// AbandonTime is the timeout for cleaning up after a cancelled lease request.
	AbandonTime = time.Second

	// quickAbandon is the timeout for cleaning up after a failed lease request. It is short so
	// that, when the store is unavailable, the run exits no more than a second after
	// --backend-timeout expires.
	quickAbandon = 600 * time.Millisecond
)

// Answer is the result of Acquire.
type Answer struct {
	Lease  *Lease        // nil if Acquire returns an error
	Waited time.Duration // set even if Acquire returns an error
}

// Acquire requests a lease from store. If the key is busy or the store is unavailable, Acquire
// waits for as long as o allows.
//
// An error means either that the store refused the lease, or that the request failed. A failed or
// cancelled request may still have created a lease, so Acquire tries to release that lease before
// it returns the error.
func Acquire(ctx context.Context, store core.Backend, req backends.Request, o Options) (Answer, error) {
	if err := ctx.Err(); err != nil {
		return Answer{}, err
	}

	req.Standby = req.Standby || o.Standby > 0
	req.With = strings.Join(Names(o.With), "\n")

	a := &acquirer{waiter: newWaiter(req, o), store: withKeys(store, o.With), req: req}
	a.seen = waiting.Acquiring(a.run, req.Waited, o.Now()-o.Spent)

	answer, err := detached(ctx, AbandonTime+200*time.Millisecond, a.acquire)
	if ctx.Err() != nil && errors.Is(err, ErrNoAnswer) {
		err = AbandonError{err}
	}

	return answer, err
}

// acquirer holds the state of one call to Acquire, and implements the operation interface. It sends
// the lease requests, while the embedded waiter decides when to wait, retry or give up.
type acquirer struct {
	*waiter
	store core.Backend
	req   backends.Request
	lease *Lease // nil until the lease is granted

	sightings core.Sightings

	busy      bool        // the run has waited for its key
	inReserve atomic.Bool // the run is polling instead of queueing; also read by the reportWait goroutine
}

func (a *acquirer) acquire(ctx context.Context) (Answer, error) {
	ctx, stopReports := context.WithCancel(ctx)
	defer stopReports()

	err := a.loop(ctx, a)
	if err != nil {
		a.lease = nil
	}
	return Answer{Lease: a.lease, Waited: a.req.Waited}, err
}

// ask retries the lease request until the store responds or ctx ends. Every try uses the same owner
// ID, so a retry recognises a lease that was granted to an earlier try whose response was lost.
func (a *acquirer) ask(ctx context.Context, step waiting.Step) waiting.Answer {
	a.req.Last, a.req.Waited = step.Last, max(a.req.Waited, step.Waited)
	a.req.Caution = a.caution() // a.try sets this too, but is not called if another store blocks the run

	if vetoed, refusal := a.consult(ctx); refusal != nil {
		neverLifts := errors.As(refusal, new(*backends.DoneError)) || core.IsDrained(refusal)
		if neverLifts || (backends.IsRefusal(refusal) && step.Last) {
			a.giveUp(refusal) // record the refusal, because a probe does not
		}
		return waiting.Answer{Err: refusal, Caution: a.req.Caution, Vetoed: vetoed}
	}

	err := retry.UntilAnswered(ctx, func() error { return a.try(ctx) })
	return waiting.Answer{Err: err, Caution: a.req.Caution}
}

// try sends one lease request. It returns an error if the lease expired before the response
// arrived.
func (a *acquirer) try(ctx context.Context) error {
	a.req.Caution = a.caution()
	if a.req.Caution.Unordered { // the store derives the run's queue position from Waited
		a.req.Waited = a.Now() - a.run.KeyWaitStart
	}

	sentAt, usedBefore := a.Now(), dial.AllowanceUsed(ctx)
	lease, err := a.store.Acquire(ctx, a.remembering(a.req))

	// The TTL counts from sentAt, so slow DNS lookups can leave a newly granted lease with too
	// little time to start the job. If the lookups took more than a third of the TTL, restart the
	// TTL by acquiring the same lease again over the connection that is now open.
	if err == nil && dial.AllowanceUsed(ctx)-usedBefore > lease.Grant().TTL/3 {
		sentAt = a.Now()
		lease, err = a.store.Acquire(ctx, a.remembering(a.req))
	}

	a.contact.tried(err, a.Now())
	if err != nil {
		return err
	}

	took, grant := a.Now()-sentAt, lease.Grant()
	if took >= grant.TTL-grant.Drift {
		slow := fmt.Errorf("the response took %s, longer than the lease TTL of %s", took.Round(time.Millisecond), grant.TTL)
		return &backends.Error{Op: "take the lease", Backend: a.store.Name(), Err: slow, Remedy: "use a longer TTL"}
	}

	a.lease = newLease(a.store, a.req, core.LeaseOf(lease), sentAt, a.Options)
	return nil
}

// queue blocks in the key's wait queue until it is worth requesting the lease again, or until ctx
// ends. answer.Err is set only if the store failed.
func (a *acquirer) queue(ctx context.Context, step waiting.Step) (answer waiting.Answer) {
	req := a.remembering(a.req)
	req.Caution, req.Waited = step.Caution, step.Waited
	if step.MayReserve {
		req.OnReserve = func() {
			answer.Reserve = true
			a.enterReserve()
		}
	}

	if k, several := a.store.(*keys); several && a.Continues && !step.MayReserve {
		defer k.rereadOthers(ctx, req, a.timeout())()
	}

	err := a.store.Wait(ctx, req)
	a.inReserve.Store(false)

	if timeIsUp := err != nil && retry.Ended(ctx) != nil; !timeIsUp {
		a.contact.tried(err, a.Now())
		answer.Err = err
	}
	return answer
}

// enterReserve is called before a long sleep by a standby that is "in reserve": one that polls the
// key occasionally instead of joining the key's queue.
//
// An outage during the sleep would go unnoticed, so the run discards its record of how long the
// store has been continuously reachable.
func (a *acquirer) enterReserve() {
	a.contact.update((*waiting.Contact).StopObserving)
	a.inReserve.Store(true)
	a.disconnectInReserve()
}

// disconnectInReserve closes idle connections if the run is a reserve standby. Such a run only
// polls the store occasionally, and needs no connection between polls.
func (a *acquirer) disconnectInReserve() {
	if !a.inReserve.Load() {
		return
	}

	a.store.CloseIdleConnections()
	for _, other := range a.Others {
		other.CloseIdleConnections()
	}
}

// keyBusy calls OnWait when the wait begins, and then every minute until ctx ends.
func (a *acquirer) keyBusy(ctx context.Context, refusal *backends.HeldError) {
	if !a.busy && a.OnWait != nil {
		a.OnWait(refusal)
		go a.reportWait(besteffort.Mark(ctx), a.req)
	}
	a.busy = true
	if a.OnBusy != nil {
		a.OnBusy(ctx, refusal)
	}
}

func (a *acquirer) reportWait(ctx context.Context, req backends.Request) {
	for retry.Sleep(ctx, time.Minute) {
		if refusal, held := errors.AsType[*backends.HeldError](Probe(ctx, a.store, req, a.Options)); held {
			a.OnWait(refusal)
		}
		a.disconnectInReserve()
	}
}

// remembering returns r as a request that adds what it sees to a.sightings.
func (a *acquirer) remembering(r backends.Request) core.Request {
	request := a.request(r)
	request.Sightings = &a.sightings
	return request
}

func (a *acquirer) lastSeen() *backends.HeldError { return a.sightings.Blocker() }

func (a *acquirer) reservation() core.Reservation { return a.sightings.Reservation() }

// leave removes the run's queue entry and releases its leases. Errors are ignored, because both
// expire on their own.
func (a *acquirer) leave() { _ = abandon(a.store, a.req, quickAbandon) }

// giveUp cleans up when the run stops waiting because of the error `why`. If the store refused the
// lease, giveUp records the refusal in the history. Nothing is recorded on a host that an operator
// has drained for maintenance.
func (a *acquirer) giveUp(why error) {
	if isUnanswered(why) {
		_ = abandon(a.store, a.req, min(quickAbandon, a.timeout())) // if this fails too, the lease expires
		return
	}

	a.leave()
	if core.IsDrained(why) {
		return
	}

	_, _ = Call(context.Background(), min(a.timeout(), time.Second), func(ctx context.Context) (struct{}, error) {
		return struct{}{}, a.store.Record(ctx, a.request(a.req).Refused(why, time.Time{})) // best effort: the run is refused either way
	})
}

// withdraw cleans up after the run is cancelled: it removes the run from the key's wait queue, and
// releases any lease. If the run was waiting for the key, withdraw also records the interruption in
// the history.
func (a *acquirer) withdraw() error {
	ctx, cancel := context.WithTimeout(context.Background(), AbandonTime)
	defer cancel()

	err := abandon(a.store, a.req, AbandonTime)
	if err != nil || !a.busy {
		return err
	}

	a.req.Waited = a.Now() - a.run.KeyWaitStart
	record := a.request(a.req).Refused(a.seen.Refusal, time.Time{})
	record.Reason = reason.Interrupted(record.Reason)
	_ = a.store.Record(ctx, record) // best effort: the record is only informational

	return nil
}

// Probe returns the refusal that req would currently receive, or nil. It does not modify the store.
func Probe(ctx context.Context, store core.Backend, req backends.Request, o Options) error {
	return probe(ctx, store, o.request(req), o.timeout())
}

func probe(ctx context.Context, store core.Backend, req core.Request, limit time.Duration) error {
	_, err := Call(ctx, limit, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, store.Probe(ctx, req)
	})
	return err
}

// abandon releases any lease and queue entry that req may have created, even if no response was
// received.
func abandon(store core.Backend, req backends.Request, limit time.Duration) error {
	_, err := Retry(context.Background(), limit, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, store.Abandon(ctx, req)
	})
	if err != nil {
		return AbandonError{err}
	}
	return nil
}

// AbandonError means that an unused lease could not be released, and may block the key until it
// expires.
type AbandonError struct{ Err error }

func (e AbandonError) Error() string { return e.Err.Error() }
