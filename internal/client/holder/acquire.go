package holder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/reason"
)

const (
	// AbandonTime limits the cleanup after a request that is no longer wanted.
	AbandonTime = time.Second

	// quickAbandon limits it after an unanswered request, so that the attempt ends within the timeout plus a second.
	quickAbandon = 700 * time.Millisecond

	// longestTransient limits how long a run that may not wait asks again. It covers a dead waiter on any store.
	longestTransient = time.Minute
)

// Answer is the result of Acquire.
type Answer struct {
	Lease  *Lease        // nil with an error
	Waited time.Duration // also with an error
}

// Acquire returns a lease, a refusal, or an error that means "not known". If ctx ends, there is no lease. It tries to abandon
// whatever an unanswered request may have taken.
//
// It gives up if the first request gets no answer, unless the options come from [Options.AwaitingStore]. Once it is waiting, it
// keeps waiting through an outage.
func Acquire(ctx context.Context, store full.Backend, req backends.Request, o Options) (Answer, error) {
	if err := ctx.Err(); err != nil {
		return Answer{}, err
	}

	req.Standby = req.Standby || o.Standby > 0
	req.With = strings.Join(Names(o.With), "\n")

	a := &asker{Options: o, store: withKeys(store, o.With), req: req, limit: o.Wait}
	a.delays = backends.Backoff{First: 25 * time.Millisecond, Most: time.Second}
	a.contact = cmp.Or(o.contact, new(contact))
	a.outage.justEnded = req.Waited > 0
	a.began = o.Now() - req.Waited // the wait for another store counts

	answer, err := detached(ctx, AbandonTime+200*time.Millisecond, func(ctx context.Context) (Answer, error) {
		lease, err := a.acquire(ctx)
		return Answer{Lease: lease, Waited: a.req.Waited}, err
	})
	if ctx.Err() != nil && errors.Is(err, ErrNoAnswer) {
		err = AbandonError{err}
	}

	return answer, err
}

// asker is one call of Acquire. It asks, and the answer decides what it does next:
//
//	answer       while there is time                          once the time is up
//	─────────    ──────────────────────────────────────────   ─────────────────────────────────────
//	granted      return the lease                             the same
//	final        return the refusal                           the same
//	taken        wait in the queue, and ask again             ask a last time, and return the answer
//	transient    the same                                     pause and ask again, for up to a minute
//	doubt        wait a few seconds, and ask again            the same; but if the store fails, see below
//	unanswered   pause and ask again, if sitOut allows it     abandon the request, and return the error
//
// The last request has Request.Last set, so that the store records its refusal. If ctx ends, the asker withdraws.
type asker struct {
	Options
	store full.Backend
	req   backends.Request

	began    time.Duration       // on the boot clock
	limit    time.Duration       // how long to wait in all; it depends on what is in the way
	delays   backends.Backoff    // between requests, when there is nothing to wait on
	refusal  *backends.HeldError // the latest that was no doubt; nil before the first
	vetoed   bool                // only one of Options.Others has refused, not the store itself
	timeUp   bool                // the limit had passed when the latest refusal came
	waiting  bool                // OnWait was called
	doubting bool                // the latest answer was a doubt
	queued   bool                // it has waited in the queue with the ticket of an ordinary arrival

	inReserve atomic.Bool // reportWait reads it too

	outage   outage
	replacer replacer
}

// answerKind is all that the asker has to know about an answer to choose its next step.
type answerKind int

const (
	granted    answerKind = iota
	final                 // waiting cannot change it: done, no attempt left, overtaken, drained, or a mistake in the request
	taken                 // another run has the key, or it is paused
	transient             // it ends soon, perhaps without anybody running: a dead waiter, or a provisional lease
	doubt                 // the key is free, but the store has only just begun to answer; see doubt.go
	unanswered            // nobody knows what the store has done
)

// kindOf returns the kind of an answer, and the refusal if the key is taken for good or for a moment.
func kindOf(err error) (answerKind, *backends.HeldError) {
	refusal, held := errors.AsType[*backends.HeldError](err)

	switch {
	case err == nil:
		return granted, nil
	case !backends.Positive(err):
		return unanswered, nil
	case !held || refusal.Final:
		return final, nil
	case cause.Of(refusal).Kind == cause.Doubt:
		return doubt, refusal
	case refusal.Transient:
		return transient, refusal
	}
	return taken, refusal
}

// isUnanswered reports whether err leaves open what the store has done.
func isUnanswered(err error) bool {
	kind, _ := kindOf(err)
	return kind == unanswered
}

func (a *asker) acquire(ctx context.Context) (*Lease, error) {
	ctx, stopReports := context.WithCancel(ctx)
	defer stopReports()

	for {
		lease, err := a.ask(ctx)
		kind, refusal := kindOf(err)
		a.outage.note(kind == unanswered, a.Now())

		mayHoldLease := kind == granted || kind == unanswered
		if ctx.Err() != nil && mayHoldLease {
			return nil, cmp.Or(a.withdraw(), err, ctx.Err())
		}

		var outage error
		recorded := kind == taken && a.req.Last
		switch {
		case kind == granted, kind == final, recorded:
			return lease, err
		case kind == unanswered:
			outage = err
		case kind == doubt:
			outage = a.awaitCertainty(ctx)
		case !a.awaitTurn(ctx, refusal):
			return nil, a.conclude(err)
		}

		if outage != nil && !a.sitOut(ctx, outage) {
			return nil, a.giveUp(outage)
		}

		if ctx.Err() != nil {
			return nil, cmp.Or(a.withdraw(), err)
		}
	}
}

// awaitTurn waits after a refusal. It reports whether to ask again.
func (a *asker) awaitTurn(ctx context.Context, refusal *backends.HeldError) bool {
	a.doubting = false
	if a.req.Last {
		return a.outwait(ctx, refusal)
	}

	a.noteReached(refusal)
	a.refusal = refusal
	a.limit = a.limitFor(refusal)
	a.timeUp = a.left() == 0

	// A run that may still stand by must not send a last request, so it ends its wait by itself.
	if a.timeUp && a.mayStandBy() {
		return refusal.Transient && a.outwait(ctx, refusal)
	}

	a.wait(ctx)
	return true
}

// ask repeats a request until it is answered, within the timeout. The owner stays the same, so a repetition finds the lease
// that an unanswered request has taken.
func (a *asker) ask(ctx context.Context) (lease *Lease, err error) {
	if a.waiting || a.doubting || a.outage.reported {
		a.req.Waited = a.Now() - a.began
	}

	// For a standby or a replacer the limit depends on what is in the way, and that may have changed during the wait.
	limitFixed := a.Standby == 0 && !a.req.Replace
	a.req.Last = a.timeUp || (limitFixed && a.left() == 0)

	ctx, cancel := context.WithTimeout(ctx, a.requestTime())
	defer cancel()

	if veto := a.consult(ctx); veto != nil {
		neverLifts := errors.As(veto, new(*backends.DoneError)) || backends.IsDrained(veto)
		if neverLifts || (backends.Positive(veto) && a.req.Last) {
			return nil, a.conclude(veto)
		}
		return nil, veto
	}

	err = backends.UntilAnswered(ctx, func() error {
		lease, err = a.askOnce(ctx)
		return err
	})
	return lease, err
}

// askOnce sends one request. It rejects a lease that expired before the answer arrived.
func (a *asker) askOnce(ctx context.Context) (*Lease, error) {
	a.req.Caution, _ = a.caution()
	if a.req.Caution.Unordered { // the ticket follows from it
		a.req.Waited = a.Now() - a.began
	}

	sentAt := a.Now()
	lease, err := a.store.Acquire(ctx, a.request(a.req))
	a.contact.note(err, a.Now())
	if err != nil {
		return nil, err
	}

	took, grant := a.Now()-sentAt, lease.Grant()
	if took >= grant.TTL-grant.Drift {
		slow := fmt.Errorf("the answer took %s, longer than the lease of %s", took.Round(time.Millisecond), grant.TTL)
		return nil, &backends.Error{Op: "take the lease", Backend: a.store.Name(), Err: slow, Remedy: "use a longer TTL"}
	}

	return newLease(a.store, a.req, full.LeaseOf(lease), sentAt, a.Options), nil
}

// limitFor returns how long to wait in all, now that it is known what is in the way.
func (a *asker) limitFor(refusal *backends.HeldError) time.Duration {
	switch {
	case a.waitsOnlyForStop() && !refusal.Paused && !a.isFurther(refusal):
		return a.replacer.limitFor(refusal, a.Now()-a.began)
	case a.req.Replace:
		return a.Wait
	case sameRun(refusal):
		return max(a.Wait, a.Standby)
	}
	return a.limit
}

// mayStandBy reports whether the run would still wait if it met its own tick or run id. Then it sends no request as its last:
// the store would end the run with whatever is in the way by then.
func (a *asker) mayStandBy() bool { return !a.req.Replace && a.Now()-a.began < a.Standby }

// isFurther reports whether a refusal comes from a further key.
func (a *asker) isFurther(refusal *backends.HeldError) bool {
	return len(a.With) > 0 && refusal.Key != a.req.Key
}

func sameRun(refusal *backends.HeldError) bool { return refusal != nil && refusal.SameRun }

// left returns how much longer to wait.
func (a *asker) left() time.Duration {
	if a.limit == Forever {
		return Forever
	}
	return max(a.limit-(a.Now()-a.began), 0)
}

// patience returns how much longer the run may wait for anything: for what is in its way, or for its store.
func (a *asker) patience() time.Duration {
	if a.reaching() {
		return a.untilReachBy()
	}
	return max(a.left(), a.untilReachBy())
}

// wait returns when the key may be free, the wait is over, or ctx ends. If the store fails, it sleeps for a moment.
func (a *asker) wait(ctx context.Context) {
	delay, left := a.delays.Next(), a.left()
	if left == 0 {
		return
	}

	if !a.waiting && a.OnWait != nil {
		a.OnWait(a.refusal)
		go a.reportWait(ctx, a.req)
	}
	a.waiting = true

	if len(a.Others) > 0 && a.refusal.Paused { // another store may refuse, though this one would not keep the run waiting
		backends.Sleep(ctx, min(delay, left))
	}
	if a.vetoed {
		_ = abandon(a.store, a.req, quickAbandon) // its place would hold up those that can run
		return
	}

	if err := a.waitInQueue(ctx, a.left()); err != nil {
		a.outage.justEnded = true // a holder that cannot write cannot release either, so this wait does not count
		backends.Sleep(ctx, min(delay, a.left()))
	}
}

// waitInQueue waits until it is worth asking again, but no longer than most. It returns an error only if the store has failed.
func (a *asker) waitInQueue(ctx context.Context, most time.Duration) error {
	caution, limit := a.cautionForWait()

	limit = min(limit, most)
	if a.waitsOnlyForStop() {
		limit = min(limit, replacerRecheck)
	}
	if limit == 0 {
		return nil
	}
	if limit != Forever {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}

	req := a.request(a.req)
	req.Caution, req.Waited = caution, a.Now()-a.began
	if a.mayWaitInReserve() {
		req.OnReserve = a.pauseInReserve
	}
	a.queued = a.queued || !caution.Unordered

	err := a.store.Wait(ctx, req)
	a.inReserve.Store(false)
	if err != nil && backends.Ended(ctx) != nil {
		return nil
	}

	a.contact.note(err, a.Now())
	return err
}

// outwait sleeps until a transient refusal is worth another request. It reports false if that has lasted too long.
func (a *asker) outwait(ctx context.Context, refusal *backends.HeldError) bool {
	a.refusal = refusal
	a.timeUp = false // what comes next may be worth a longer wait
	if a.Now()-a.began-a.limit > longestTransient {
		return false
	}

	backends.Sleep(ctx, a.delays.Next())
	return true
}

// conclude ends the wait with a refusal that the store has not recorded by itself.
func (a *asker) conclude(refusal error) error {
	_ = abandon(a.store, a.req, quickAbandon) // if this fails, the place expires
	if backends.IsDrained(refusal) {
		return refusal
	}

	_, _ = Call(context.Background(), min(a.timeout(), time.Second), func(ctx context.Context) (struct{}, error) {
		return struct{}{}, a.store.Record(ctx, a.req.Refused(refusal, time.Time{})) // the refusal stands, recorded or not
	})
	return refusal
}

// reportWait calls OnWait every minute until ctx ends.
func (a *asker) reportWait(ctx context.Context, req backends.Request) {
	for backends.Sleep(ctx, time.Minute) {
		if refusal, held := errors.AsType[*backends.HeldError](Probe(ctx, a.store, req, a.Options)); held {
			a.OnWait(refusal)
		}
		a.hangUp()
	}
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

// withdraw leaves the queue, and frees whatever was granted. A run that had been waiting goes into the history.
func (a *asker) withdraw() error {
	ctx, cancel := context.WithTimeout(context.Background(), AbandonTime)
	defer cancel()

	err := abandon(a.store, a.req, AbandonTime)
	if err != nil || !a.waiting {
		return err
	}

	a.req.Waited = a.Now() - a.began
	record := a.req.Refused(a.refusal, time.Time{})
	record.Reason = reason.Interrupted(record.Reason)
	_ = a.store.Record(ctx, record) // nothing depends on it

	return nil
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
