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
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/reason"
)

const (
	// AbandonTime limits the cleanup after a request that is no longer wanted.
	AbandonTime = time.Second

	// quickAbandon limits it after an unanswered request, so that the attempt ends within the timeout plus a second.
	quickAbandon = 600 * time.Millisecond
)

// Answer is the result of Acquire.
type Answer struct {
	Lease  *Lease        // nil with an error
	Waited time.Duration // also with an error
}

// Acquire returns a lease, a refusal, or an error that means "not known". If ctx ends, there is no lease. It tries to abandon
// whatever an unanswered request may have taken.
//
// Package waiting says how long it waits, for the key and for the store.
func Acquire(ctx context.Context, store full.Backend, req backends.Request, o Options) (Answer, error) {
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

// asker is the errand of Acquire. It sends the requests for a lease, and decides nothing about waiting.
type acquirer struct {
	*waiter
	store full.Backend
	req   backends.Request
	lease *Lease // once it is granted

	busy      bool        // the run has waited for its key
	inReserve atomic.Bool // reportWait reads it too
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

// ask repeats a request until it is answered or ctx ends. The owner stays the same, so a repetition finds the lease that an
// unanswered request has taken.
func (a *acquirer) ask(ctx context.Context, step waiting.Step) waiting.Answer {
	a.req.Last, a.req.Waited = step.Last, max(a.req.Waited, step.Waited)
	a.req.Caution = a.caution() // also for an answer that a veto gives in the store's place

	if vetoed, refusal := a.consult(ctx); refusal != nil {
		neverLifts := errors.As(refusal, new(*backends.DoneError)) || backends.IsDrained(refusal)
		if neverLifts || (backends.Positive(refusal) && step.Last) {
			a.giveUp(refusal) // no store has recorded it
		}
		return waiting.Answer{Err: refusal, Caution: a.req.Caution, Vetoed: vetoed}
	}

	err := backends.UntilAnswered(ctx, func() error { return a.try(ctx) })
	return waiting.Answer{Err: err, Caution: a.req.Caution}
}

// try sends one request. It rejects a lease that expired before the answer arrived.
func (a *acquirer) try(ctx context.Context) error {
	a.req.Caution = a.caution()
	if a.req.Caution.Unordered { // the ticket follows from it
		a.req.Waited = a.Now() - a.run.KeyWaitStart
	}

	sentAt, usedBefore := a.Now(), dial.AllowanceUsed(ctx)
	lease, err := a.store.Acquire(ctx, a.request(a.req))

	// The lease counts from sentAt, so a slow DNS lookup could leave too little of a short TTL to start the job. Repeating the
	// request on the open connection restarts the TTL.
	if err == nil && dial.AllowanceUsed(ctx)-usedBefore > lease.Grant().TTL/3 {
		sentAt = a.Now()
		lease, err = a.store.Acquire(ctx, a.request(a.req))
	}

	a.contact.tried(err, a.Now())
	if err != nil {
		return err
	}

	took, grant := a.Now()-sentAt, lease.Grant()
	if took >= grant.TTL-grant.Drift {
		slow := fmt.Errorf("the answer took %s, longer than the lease of %s", took.Round(time.Millisecond), grant.TTL)
		return &backends.Error{Op: "take the lease", Backend: a.store.Name(), Err: slow, Remedy: "use a longer TTL"}
	}

	a.lease = newLease(a.store, a.req, full.LeaseOf(lease), sentAt, a.Options)
	return nil
}

// queue waits until it is worth asking again, or ctx ends. Its answer has an error only if the store has failed.
func (a *acquirer) queue(ctx context.Context, step waiting.Step) (answer waiting.Answer) {
	req := a.request(a.req)
	req.Caution, req.Waited = step.Caution, step.Waited
	if step.MayReserve {
		req.OnReserve = func() {
			answer.Reserve = true
			a.enterReserve()
		}
	}

	err := a.store.Wait(ctx, req)
	a.inReserve.Store(false)

	if timeIsUp := err != nil && backends.Ended(ctx) != nil; !timeIsUp {
		a.contact.tried(err, a.Now())
		answer.Err = err
	}
	return answer
}

// enterReserve is called before each pause of a standby in reserve, which looks at the key only now and then. The store
// may go down and come back unnoticed during it, so the time for which it has answered begins anew.
func (a *acquirer) enterReserve() {
	a.contact.update((*waiting.Contact).StopObserving)
	a.inReserve.Store(true)
	a.disconnectInReserve()
}

// disconnectInReserve gives the servers their connections back while the run is in reserve.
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
		go a.reportWait(ctx, a.req)
	}
	a.busy = true
}

func (a *acquirer) reportWait(ctx context.Context, req backends.Request) {
	for backends.Sleep(ctx, time.Minute) {
		if refusal, held := errors.AsType[*backends.HeldError](Probe(ctx, a.store, req, a.Options)); held {
			a.OnWait(refusal)
		}
		a.disconnectInReserve()
	}
}

func (a *acquirer) lastSeen() *backends.HeldError { return a.store.LastSeen(a.req) }

// leave gives up the run's place and its leases. If that fails, they expire.
func (a *acquirer) leave() { _ = abandon(a.store, a.req, quickAbandon) }

// giveUp ends the wait with an outage, or with a refusal that the store has not recorded by itself.
func (a *acquirer) giveUp(why error) {
	if isUnanswered(why) {
		_ = abandon(a.store, a.req, min(quickAbandon, a.timeout())) // if this fails too, the lease expires
		return
	}

	a.leave()
	if backends.IsDrained(why) {
		return
	}

	_, _ = Call(context.Background(), min(a.timeout(), time.Second), func(ctx context.Context) (struct{}, error) {
		return struct{}{}, a.store.Record(ctx, a.req.Refused(why, time.Time{})) // the refusal stands, recorded or not
	})
}

// withdraw leaves the queue, and frees whatever was granted. A run that had been waiting goes into the history.
func (a *acquirer) withdraw() error {
	ctx, cancel := context.WithTimeout(context.Background(), AbandonTime)
	defer cancel()

	err := abandon(a.store, a.req, AbandonTime)
	if err != nil || !a.busy {
		return err
	}

	a.req.Waited = a.Now() - a.run.KeyWaitStart
	record := a.req.Refused(a.seen.Refusal, time.Time{})
	record.Reason = reason.Interrupted(record.Reason)
	_ = a.store.Record(ctx, record) // nothing depends on it

	return nil
}

// Probe returns the refusal that the store has for the request now, or nil. It changes nothing.
func Probe(ctx context.Context, store full.Backend, req backends.Request, o Options) error {
	return probe(ctx, store, o.request(req), o.timeout())
}

func probe(ctx context.Context, store full.Backend, req full.Request, limit time.Duration) error {
	_, err := Call(ctx, limit, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, store.Probe(ctx, req)
	})
	return err
}

// abandon frees whatever a request may have taken, whether it was answered or not.
func abandon(store full.Backend, req backends.Request, limit time.Duration) error {
	_, err := Retry(context.Background(), limit, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, store.Abandon(ctx, req)
	})
	if err != nil {
		return AbandonError{err}
	}
	return nil
}

// AbandonError means that an unwanted lease may stay taken until it expires.
type AbandonError struct{ Err error }

func (e AbandonError) Error() string { return e.Err.Error() }
