package holder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/full"
)

// A run may hold further keys beside its own. Only its own key has the tick, the attempts and the history.
//
// All keys are asked at once, so their order does not matter, and a further key adds no round trip. A run that is refused
// waits in the queue of one key, and holds nothing meanwhile. So runs cannot block each other, and a key that is free stays
// free for others.
//
// Runs that want the same keys start in order. Each draws one ticket, and keeps it when it moves to another key's queue. It
// takes the new place before it leaves the old one. So a later run always finds it in front, at one key or another.

// keys are the keys of one run: its own, and then the further ones.
type keys struct {
	several

	askedBefore atomic.Bool
	ticket      atomic.Int64 // 0 until the run has waited
}

// withKeys returns a backend whose leases include the further keys, which may be none.
func withKeys(store full.Backend, additional []Key) full.Backend {
	if len(additional) == 0 {
		return store
	}

	k := &keys{several: several{Backend: store, parts: []full.Backend{store}, concurrent: true}}
	for _, key := range additional {
		own := store
		if combined, ok := store.(*stores); ok { // it remembers where the run waits
			own = Combine(combined.parts...)
		}
		k.parts = append(k.parts, additionalKey{Backend: own, key: key})
	}
	return k
}

// Acquire asks for all keys. After an unknown answer, the caller asks again or abandons all.
func (k *keys) Acquire(ctx context.Context, r full.Request) (backends.Lease, error) {
	r.Ticket = k.ticket.Load()

	part := r
	part.Provisional = provisionalTTL(ctx)

	// A run that has met others looks before it takes. Two that each took what they could get would keep refusing each other.
	if k.askedBefore.Swap(true) {
		if i, answers := k.probeFirst(ctx, part); answers[i] != nil {
			return nil, k.refusedAt(ctx, r.Request, i, answers)
		}
	}

	granted := make([]full.Lease, len(k.parts))
	errs := concurrently(len(k.parts), func(i int) error {
		lease, err := k.parts[i].Acquire(ctx, part)
		if err == nil {
			granted[i] = full.LeaseOf(lease)
		}
		return err
	})
	if i, err := obstacle(r.Request, errs); err != nil {
		return nil, k.refusedAt(ctx, r.Request, i, errs)
	}

	if r.OnFree != nil {
		r.OnFree()
	}
	return k.confirm(ctx, r.Request, granted, len(granted))
}

// probeFirst looks at all keys, and asks for the one that seems to be in the way. Unlike a look, that keeps the run's place,
// and records the end of the run. It returns that key's index, and the answers of all. That of the key is nil if all seem free.
func (k *keys) probeFirst(ctx context.Context, r full.Request) (int, []error) {
	answers := k.probe(ctx, r)

	i, err := obstacle(r.Request, answers)
	if err == nil || isUnanswered(err) {
		return i, answers
	}

	_, answers[i] = k.parts[i].Acquire(ctx, r)
	markLeaving(r.Request, answers)
	return i, answers
}

// obstacle returns the answer that counts among those of all keys, and its index. It is nil if all keys are free.
func obstacle(r backends.Request, answers []error) (int, error) {
	markLeaving(r, answers)

	// Only the run's own key knows whether the tick is done or running, so its refusal comes first. But a replacer must not
	// stop the holder if it could not run afterwards.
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

// markLeaving makes a refusal transient if an earlier run of this very job has the further key. That run has given back the
// job's own key already, or this run is about to replace it. So the further key follows in a moment.
func markLeaving(r backends.Request, answers []error) {
	ownKeyReleased := answers[0] == nil && r.Slots == 1
	if !ownKeyReleased && !r.Replace {
		return
	}

	for _, err := range answers[1:] {
		refusal, _ := errors.AsType[*backends.HeldError](err)
		if waiting.KindOf(err) == waiting.Taken && cause.Of(refusal).For == r.Key {
			refusal.Transient = true
		}
	}
}

// refusedAt deals with the answer of the key that is in the way.
func (k *keys) refusedAt(ctx context.Context, r backends.Request, i int, answers []error) error {
	err := answers[i]

	switch {
	case isUnanswered(err):
		return err
	case endsRun(r, err):
		_ = abandon(k.parts[i], r, quickAbandon) // its place, which would also end by itself
	case !r.Last:
		if ticket, err := k.parts[i].Enqueue(ctx, r); err == nil { // otherwise Wait takes the place
			k.ticket.Store(ticket)
		}
	}

	return k.refused(ctx, r, i, err)
}

// Wait waits at the key that has refused.
func (k *keys) Wait(ctx context.Context, r full.Request) error {
	r.Ticket = k.ticket.Load()
	return k.waitingAt().Wait(ctx, r)
}

// Probe looks at all keys.
func (k *keys) Probe(ctx context.Context, r full.Request) error {
	r.Ticket = k.ticket.Load()

	_, err := obstacle(r.Request, k.probe(ctx, r))
	return err
}

func (k *keys) probe(ctx context.Context, r full.Request) []error {
	return concurrently(len(k.parts), func(i int) error { return k.parts[i].Probe(ctx, r) })
}

// Attach finds a script's lease by its token, with those of its further keys.
func Attach(ctx context.Context, store full.Backend, key string, token int64) (full.Lease, error) {
	attached, err := store.Attach(ctx, key, token)
	if err != nil {
		return nil, err
	}

	own := full.LeaseOf(attached)
	r := own.Request()
	switch {
	case r.Job != "":
		return nil, &backends.UsageError{What: fmt.Sprintf("token %d of %q", token, key), Why: fmt.Sprintf("it belongs to the lease of %q", r.Job),
			Remedy: "name that key and its token, which reaches all of its keys"}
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
