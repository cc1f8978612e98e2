package holder

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// several takes a lease that has several parts: one in each of a job's stores (stores.go), or one for each of its keys
// (keys.go). It takes all or none.
//
// Until every part has granted, nobody knows whether the job will run. So the parts are provisional at first: other runs do
// not skip because of them, and they end soon if this host dies. A renewal confirms them. If one part refuses, the others
// are abandoned, so that no run holds one part while it waits for another.
//
// Token, status and history come from the first part. A several serves one run at a time.
type several struct {
	full.Backend // the first part
	parts        []full.Backend
	concurrent   bool         // the parts may be asked side by side, in any order
	refuser      atomic.Int32 // the index of the part that has refused last
}

// share gives one of n stores its part of the time, so that a silent store leaves some for the others.
func share(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return dial.WithTimeout(ctx, time.Until(deadline)/time.Duration(n))
}

// provisionalTTL returns how long the other parts can take to answer.
func provisionalTTL(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return backends.DefaultTimeout
	}
	return max(time.Until(deadline), 0) + time.Second
}

// concurrently calls do for n parts at once, and returns their errors.
func concurrently(n int, do func(i int) error) []error {
	errs := make([]error, n)
	_ = backends.Each(n, func(i int) error {
		defer panics.Catch(func(bug error) { errs[i] = bug })

		errs[i] = do(i)
		return nil
	})

	return errs
}

// releaseEach calls do for n parts, and returns their errors. Unless they may be asked at once, it goes in reverse order, so
// that whoever gets the first part finds the others free.
func releaseEach(ctx context.Context, n int, concurrent bool, do func(ctx context.Context, i int) error) []error {
	if concurrent {
		return concurrently(n, func(i int) error { return do(ctx, i) })
	}

	errs := make([]error, n)
	for i := n - 1; i >= 0; i-- {
		ctx, cancel := share(ctx, i+1)
		errs[i] = do(ctx, i)
		cancel()
	}
	return errs
}

// confirm makes one lease of the parts that were granted. The first few of them are provisional, and are renewed. If one is
// gone already, the request has to be repeated.
func (s *several) confirm(ctx context.Context, r backends.Request, granted []full.Lease, provisional int) (backends.Lease, error) {
	held := &leases{concurrent: s.concurrent}
	for i, lease := range granted {
		part := heldIn{Lease: lease}
		if !s.concurrent {
			part.store = s.parts[i].Name()
		}
		held.all = append(held.all, part)
	}

	if r.Provisional > 0 { // this lease is itself a part of another, which confirms it
		return held, nil
	}

	if hasAdvisoryPart(held) { // acquiring that part may have outlasted ctx
		var cancel context.CancelFunc
		ctx, cancel = withAtLeast(ctx, advisoryTime/2)
		defer cancel()
	}

	errs := concurrently(provisional, func(i int) error {
		err := granted[i].Renew(ctx, r.TTL)
		if errors.Is(err, backends.ErrLost) {
			return &backends.Error{Op: "take the lease", Backend: s.parts[i].Name(), Err: errors.New("it ended before all of its parts were granted")}
		}
		return err
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return held, nil
}

// refused withdraws from all parts but the one that has refused, where the run may wait. If the run gives up, the first part
// records that.
func (s *several) refused(ctx context.Context, r backends.Request, i int, refusal error) error {
	s.refuser.Store(int32(i))

	others := &several{parts: slices.Delete(slices.Clone(s.parts), i, i+1), concurrent: s.concurrent}
	_ = abandon(others, r, quickAbandon) // if this fails, they expire

	// The history has the refusal that ends a run, unless the host is drained or the request itself was wrong.
	recordable := !backends.IsDrained(refusal) && !errors.As(refusal, new(*backends.UsageError))
	if i > 0 && endsRun(r, refusal) && recordable {
		_ = s.Record(ctx, r.Refused(refusal, time.Time{})) // the refusal stands, recorded or not
	}
	return refusal
}

// endsRun reports whether a refusal is the run's last answer: waiting cannot change it, or the run waits no longer.
func endsRun(r backends.Request, refusal error) bool {
	kind := waiting.KindOf(refusal)
	return kind == waiting.Final || (kind == waiting.Taken && r.Last)
}

// waitingAt returns the part that has refused last.
func (s *several) waitingAt() full.Backend { return s.parts[s.refuser.Load()] }

// Enqueue takes a place at the part that has refused.
func (s *several) Enqueue(ctx context.Context, r backends.Request) (int64, error) {
	return s.waitingAt().Enqueue(ctx, r)
}

// LastSeen asks the part at which the run waits.
func (s *several) LastSeen(r backends.Request) *backends.HeldError { return s.waitingAt().LastSeen(r) }

// Abandon gives all parts back.
func (s *several) Abandon(ctx context.Context, r backends.Request) error {
	return errors.Join(releaseEach(ctx, len(s.parts), s.concurrent, func(ctx context.Context, i int) error {
		return s.parts[i].Abandon(ctx, r)
	})...)
}

// CloseIdleConnections reaches all parts.
func (s *several) CloseIdleConnections() {
	for _, part := range s.parts {
		part.CloseIdleConnections()
	}
}
