package holder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// This file lets a run lock additional keys, such as a key for a shared database, together with the
// job's own key. The tick, the attempt count and the history are stored only under the job's own
// key.
//
// All keys are requested concurrently, so their order does not matter, and an additional key adds
// no round trip. If one key is busy, the run releases the others and waits in the busy key's queue.
// A waiting run therefore holds no lease, which prevents deadlocks and leaves the free keys
// available to other runs.
//
// Runs that need the same keys start in FIFO order. A run receives a sequence number (its ticket)
// when it first waits, and that number determines its position in every key's queue. When the run
// moves from one queue to another, it joins the new queue before leaving the old one, so that a
// later run cannot overtake it.

// keys is a backend that locks several keys for one run. parts[0] locks the job's own key, and each
// further element locks one additional key.
type keys struct {
	composite

	askedBefore atomic.Bool
	ticket      atomic.Int64 // the run's sequence number in the wait queues; 0 until the run has waited
}

// withKeys returns a backend whose leases also cover the additional keys, if there are any.
func withKeys(store core.Backend, additional []Key) core.Backend {
	if len(additional) == 0 {
		return store
	}

	k := &keys{composite: composite{Backend: store, parts: []core.Backend{store}, concurrent: true}}
	for _, key := range additional {
		own := store
		if combined, ok := store.(*stores); ok { // each key needs its own copy, because a combined backend tracks which store refused
			own = Combine(combined.parts...)
		}
		k.parts = append(k.parts, additionalKey{Backend: own, key: key})
	}
	return k
}

// Acquire requests all keys concurrently. After a store failure, the caller must retry or call
// Abandon.
func (k *keys) Acquire(ctx context.Context, r core.Request) (backends.Lease, error) {
	r.Ticket = k.ticket.Load()

	part := r
	part.Provisional = provisionalTTL(ctx)

	// On a retry, check that all keys are free before acquiring any. Otherwise two runs could
	// livelock by each acquiring some of the keys.
	if k.askedBefore.Swap(true) {
		if i, answers := k.probeFirst(ctx, part); answers[i] != nil {
			return nil, k.refusedAt(ctx, r, i, answers)
		}
	}

	granted := make([]core.Lease, len(k.parts))
	errs := concurrently(len(k.parts), func(i int) error {
		lease, err := k.parts[i].Acquire(ctx, part)
		if err == nil {
			granted[i] = core.LeaseOf(lease)
		}
		return err
	})
	if i, err := obstacle(r.Request, errs); err != nil {
		return nil, k.refusedAt(ctx, r, i, errs)
	}

	if r.OnFree != nil {
		r.OnFree()
	}
	return k.confirm(ctx, r.Request, granted, len(granted))
}

// probeFirst checks whether all of the run's keys are free, using read-only probes. It returns an
// index i and one error per key. If error i is nil, nothing blocks the run; otherwise key i does.
//
// A probe neither keeps the run in a queue nor records a refusal when the run gives up. If key i is
// busy, probeFirst therefore follows the probe with a real lease request for that key.
func (k *keys) probeFirst(ctx context.Context, r core.Request) (int, []error) {
	answers := k.probe(ctx, r)

	i, err := obstacle(r.Request, answers)
	if err == nil || isUnanswered(err) {
		return i, answers
	}

	_, answers[i] = k.parts[i].Acquire(ctx, r)
	markLeaving(r.Request, answers)
	return i, answers
}

// obstacle chooses which error to report when a run has requested several keys. answers has one
// result per key. obstacle returns the chosen error and its index, or a nil error if all keys are
// free.
func obstacle(r backends.Request, answers []error) (int, error) {
	markLeaving(r, answers)

	// If the job's own key (index 0) was refused, return that refusal, because only that key shows
	// whether the tick is already done or running.
	//
	// The exception is a run with --replace, which would react to that refusal by stopping the
	// key's holder. That must not happen while another key still blocks the run, so errors from the
	// other keys take priority.
	own := waiting.KindOf(answers[0])
	mayStopHolder := r.Replace && !endsRun(r, answers[0])
	if own != waiting.Granted && own != waiting.Unanswered && !mayStopHolder {
		return 0, answers[0]
	}

	for _, wanted := range []waiting.Kind{waiting.Final, waiting.Unanswered, waiting.Taken} {
		for i, err := range answers {
			if kind := waiting.KindOf(err); kind == wanted && (i > 0 || kind == waiting.Unanswered) {
				return i, err
			}
		}
	}

	i := max(slices.IndexFunc(answers, func(err error) bool { return err != nil }), 0)
	return i, answers[i]
}

// markLeaving makes the run retry if a --with key is held but about to be released, by marking that
// key's error as transient. answers holds the result of probing or acquiring each key, starting
// with the job's own key.
//
// A key is about to be released if it is held by an earlier run of the same job, and that run is
// ending: either it has already released the job's own key, or this run is stopping it with
// --replace.
func markLeaving(r backends.Request, answers []error) {
	ownKeyReleased := answers[0] == nil && r.Slots == 1
	if !ownKeyReleased && !r.Replace {
		return
	}

	for _, err := range answers[1:] {
		held, _ := errors.AsType[*backends.HeldError](err)
		if waiting.KindOf(err) == waiting.Taken && held.Cause.For == r.Key {
			held.Transient = true
		}
	}
}

// refusedAt handles a failure to acquire key i, whose error is answers[i]. If the store refused the
// lease, the run releases its other keys and, if it is going to wait, joins the queue for key i.
func (k *keys) refusedAt(ctx context.Context, r core.Request, i int, answers []error) error {
	err := answers[i]

	switch {
	case isUnanswered(err):
		return err
	case endsRun(r.Request, err):
		_ = abandon(k.parts[i], r.Request, quickAbandon) // remove the queue entry; if that fails, the entry expires
	case !r.Last:
		if ticket, err := k.parts[i].Enqueue(ctx, r.Request); err == nil { // after an error, Wait creates the queue entry instead
			k.ticket.Store(ticket)
		}
	}

	return k.refused(ctx, r, i, err)
}

// Wait waits in the queue of the key that blocked the last request.
func (k *keys) Wait(ctx context.Context, r core.Request) error {
	r.Ticket = k.ticket.Load()
	return k.waitingAt().Wait(ctx, r)
}

// rereadInterval is the delay between the reads of rereadOthers.
const rereadInterval = 10 * time.Second

// rereadOthers periodically reads the keys for which the run is not queued, until stop is called.
// Otherwise a lease in r.Sightings that was released long ago would hold the run back in an outage.
//
// Failures are ignored, because --on-unavailable must not drop a store that the run does not need
// yet, and that may have recovered when the run's turn comes. For the same reason, the run reads
// only what it has seen blocked: any other read could use up the login attempt that its turn needs.
func (k *keys) rereadOthers(ctx context.Context, r core.Request, limit time.Duration) (stop func()) {
	queuedAt := int(k.refuser.Load())
	others := slices.Delete(slices.Clone(k.parts), queuedAt, queuedAt+1)
	r.Ticket, r.OnlyIfSeen, r.Caution = k.ticket.Load(), true, backends.Caution{}

	ctx, stop = context.WithCancel(besteffort.Mark(ctx))
	go func() {
		for retry.Sleep(ctx, rereadInterval) {
			concurrently(len(others), func(i int) error { return reread(ctx, others[i], r, limit) })
		}
	}()
	return stop
}

// reread probes one key in each of its stores. Unlike an ordinary probe, it includes the fallback.
func reread(ctx context.Context, part core.Backend, r core.Request, limit time.Duration) error {
	switch part := part.(type) {
	case additionalKey:
		return reread(ctx, part.Backend, part.fullRequest(r), limit)
	case *stores:
		return errors.Join(concurrently(len(part.parts), func(i int) error { return reread(ctx, part.parts[i], r, limit) })...)
	case *advisory:
		return probe(ctx, part.Backend, part.remembering(r), limit)
	}
	return probe(ctx, part, r, limit)
}

// Probe checks whether all of the run's keys are free, without acquiring them. If the check fails
// for more than one key, [obstacle] chooses which error to return.
func (k *keys) Probe(ctx context.Context, r core.Request) error {
	r.Ticket = k.ticket.Load()

	_, err := obstacle(r.Request, k.probe(ctx, r))
	return err
}

func (k *keys) probe(ctx context.Context, r core.Request) []error {
	return concurrently(len(k.parts), func(i int) error { return k.parts[i].Probe(ctx, r) })
}

// Attach looks up an existing lease by key and fencing token, so that this process can renew or
// release a lease that a shell script acquired with an earlier lockrun command. The returned lease
// also covers any additional keys acquired with it.
func Attach(ctx context.Context, store core.Backend, key string, token int64) (core.Lease, error) {
	attached, err := store.Attach(ctx, key, token)
	if err != nil {
		return nil, err
	}

	own := core.LeaseOf(attached)
	r := own.Request()
	switch {
	case r.Job != "":
		return nil, &backends.UsageError{What: fmt.Sprintf("token %d of %q", token, key), Why: fmt.Sprintf("this key is held as an additional key of the job %q", r.Job),
			Remedy: "pass that job's main key and token instead"}
	case r.With == "":
		return own, nil
	}

	held := &leases{all: []heldIn{{Lease: own}}, concurrent: true}
	for name := range strings.SplitSeq(r.With, "\n") {
		lease, err := attachLike(ctx, store, backends.State{Key: name, Owner: AdditionalOwner(r.Owner, name), Host: r.Host, PID: r.PID})
		if err := held.attach(heldIn{Lease: additionalLease{lease}}, nameLoss(name, err)); err != nil {
			return nil, err
		}
	}

	return held, nil
}
