package holder

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
)

// Veto looks at all stores at once, and returns the refusal of one in which the host is drained, the run id is done or
// the key is paused. It takes no lease. A store that does not answer within half of the timeout has no say.
func Veto(ctx context.Context, stores []full.Backend, req backends.Request, o Options) error {
	ctx, cancel := dial.WithTimeout(ctx, o.timeout()/2)
	defer cancel()

	req = pauseProbe(req)
	req.Owner, req.With = "", strings.Join(Names(o.With), "\n")

	answers := make([]error, len(stores))
	_ = backends.Each(len(stores), func(i int) error {
		answers[i] = Probe(ctx, withKeys(stores[i], o.With), req, o)
		return nil
	})

	if i := slices.IndexFunc(answers, backends.IsDrained); i >= 0 {
		refusal, _ := errors.AsType[*backends.HeldError](answers[i])
		return on(stores[i], refusal)
	}

	var paused, otherVersion error
	for i, err := range answers {
		refusal, held := errors.AsType[*backends.HeldError](err)

		switch {
		case errors.As(err, new(*backends.DoneError)):
			return err
		case held && refusal.Paused && paused == nil:
			paused = on(stores[i], refusal)
		case errors.Is(err, backends.ErrVersion) && req.RunID != "": // it may have the done-mark
			otherVersion = err
		}
	}

	return cmp.Or(otherVersion, paused)
}

// pauseProbe returns a request that learns of a pause even if the key is also held. A store names the holder first to
// everybody but a replacer, so the request poses as one.
func pauseProbe(req backends.Request) backends.Request {
	req.Standby, req.Attempts, req.Replace = false, 0, true
	return req
}

// on adds to a refusal that it comes from a further store.
func on(store full.Backend, refusal *backends.HeldError) *backends.HeldError {
	refusal.Reason = strings.TrimPrefix(refusal.Reason+"; on "+store.Name(), "; ")
	return refusal
}

// consult returns the veto of the other stores. If the run's own store refuses too, that counts instead: it may know that the
// run id is done, and it has the queue.
func (a *acquirer) consult(ctx context.Context) (onlyOthers bool, _ error) {
	if len(a.Others) == 0 {
		return false, nil
	}

	half, cancelHalf := share(ctx, 2) // a last request has less than the timeout
	defer cancelHalf()

	veto := Veto(half, a.Others, a.req, a.Options)
	if !errors.As(veto, new(*backends.HeldError)) || backends.IsDrained(veto) {
		return false, veto
	}

	ctx, cancel := share(ctx, 2)
	defer cancel()

	own := Probe(ctx, a.store, pauseProbe(a.req), a.Options)

	refusal, held := errors.AsType[*backends.HeldError](own)
	neverLifts := errors.As(own, new(*backends.DoneError)) || backends.IsDrained(own)
	pausedHereToo := held && refusal.Paused && !a.req.Replace // a replacer stays out of the queue while it cannot run
	if neverLifts || pausedHereToo {
		return false, own
	}
	return true, veto
}
