package holder

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// storesOf returns n new stores, and a function that opens them as one combined backend.
func storesOf(n int) (stores []*sharedStore, open func() core.Backend) {
	for range n {
		stores = append(stores, newStore())
	}
	return stores, func() core.Backend {
		var opened []core.Backend
		for _, store := range stores {
			opened = append(opened, store.Open())
		}
		return Combine(opened...)
	}
}

func wantAllFree(t *testing.T, stores []*sharedStore) {
	t.Helper()
	for _, s := range stores {
		wantFree(t, s.Open())
	}
}

func TestCombinedStoresGrantAllOrNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores, open := storesOf(3)
		rival := hold(t, stores[2].Open(), time.Minute)
		r := newAcquisition(nil, time.Minute, 0).Request
		r.Last, r.RunID = true, "r1"
		_, err := open().Acquire(t.Context(), core.Plain(r))
		var held *backends.HeldError
		if !errors.As(err, &held) || held.Token != rival.Grant().Token || !strings.Contains(held.Reason, "on memory:") {
			t.Fatalf("got %v, want the third store's refusal", err)
		}
		wantAllFree(t, stores[:2])
		if h, err := stores[0].Open().History(t.Context(), backends.Query{}); err != nil || len(h) != 1 || h[0].Outcome != backends.Skipped || h[0].RunID != "r1" {
			t.Errorf("the first store recorded %+v, %v", h, err)
		}
		if h, _ := stores[1].Open().History(t.Context(), backends.Query{}); len(h) != 0 {
			t.Errorf("the second store recorded %+v", h)
		}
	})
}

func TestLossInOneStoreLosesTheCombinedLease(t *testing.T) {
	stores, open := storesOf(3)
	for i, s := range stores {
		l := hold(t, open(), time.Minute)
		if err := l.Renew(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		s.Open().Break(t.Context(), "k", 0, "the test")
		if err := l.Renew(t.Context(), time.Minute); !errors.Is(err, backends.ErrLost) {
			t.Errorf("store %d lost the lease: Renew returned %v, want ErrLost", i, err)
		}
		if err := l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); !errors.Is(err, backends.ErrLost) {
			t.Errorf("store %d lost the lease: Release returned %v, want ErrLost", i, err)
		}
		wantAllFree(t, stores)
		h, err := stores[0].Open().History(t.Context(), backends.Query{Limit: 1})
		if err != nil || len(h) != 1 || h[0].Outcome == backends.Succeeded {
			t.Errorf("store %d lost the lease, but the first store recorded %+v, %v", i, h, err)
		}
	}
}

// stuck is a lease whose store never responds.
type stuck struct{ core.Lease }

func (stuck) Renew(ctx context.Context, _ time.Duration) error  { <-ctx.Done(); return ctx.Err() }
func (stuck) Release(ctx context.Context, _ backends.End) error { <-ctx.Done(); return ctx.Err() }

func TestUnresponsiveStoreLeavesTimeForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		stores, open := storesOf(2)
		l := hold(t, open(), time.Minute).(*leases).all
		stores[1].Open().Break(t.Context(), "k", 0, "the test")
		if err := (&leases{all: []heldIn{{stuck{l[0]}, "silent"}, l[1]}}).Renew(ctx, time.Minute); !errors.Is(err, backends.ErrLost) {
			t.Errorf("with an unresponsive first store, Renew returned %v, want ErrLost", err)
		}
		if err := (&leases{all: []heldIn{l[0], {stuck{l[1]}, "silent"}}}).Release(ctx, backends.End{Outcome: backends.Succeeded}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Release returned %v, want DeadlineExceeded", err)
		}
		wantAllFree(t, stores)
	})
}

var success = backends.End{Outcome: backends.Succeeded}

func isDone(t *testing.T, store core.Backend, runID string) bool {
	req := newAcquisition(nil, time.Minute, 0).Request
	req.RunID = runID

	_, err := store.Acquire(t.Context(), core.Plain(req))
	return errors.As(err, new(*backends.DoneError))
}

func TestRunIDDoneInAnyStoreIsDone(t *testing.T) {
	here, there, shared := newStore(), newStore(), newStore()

	lease := mustAcquire(t, Combine(here.Open(), shared.Open()), time.Minute, "tonight")
	if _, err := lease.Release(t.Context(), success); err != nil {
		t.Fatal(err)
	}

	if !isDone(t, Combine(there.Open(), shared.Open()), "tonight") || lastRecord(t, there).Outcome != backends.Done {
		t.Error("another host does not see the run id as done")
	}
	wantFree(t, there.Open())
}

func TestLossInAnyStoreLeavesNoDoneMark(t *testing.T) {
	for broken := range 3 {
		stores, open := storesOf(3)
		lease := mustAcquire(t, open(), time.Minute, "tonight")
		if _, err := stores[broken].Open().Break(t.Context(), "k", 0, "the test"); err != nil {
			t.Fatal(err)
		}

		_, err := lease.Release(t.Context(), success)
		if !errors.Is(err, backends.ErrLost) || isDone(t, open(), "tonight") {
			t.Errorf("store %d lost the lease: Release returned %v; want ErrLost and no done-mark", broken, err)
		}
	}
}

func TestHostsWithLocalAndSharedStoresGetDifferentSlots(t *testing.T) {
	shared := newStore()

	for host := range 4 {
		a := newAcquisition(Combine(newStore().Open(), shared.Open()), time.Minute, 0)
		a.Request.Slots = 3
		answer, err := a.Acquire(t.Context())

		if host == 3 && errors.As(err, new(*backends.HeldError)) {
			return
		}
		if err != nil || host == 3 || answer.Lease.Slot != host || answer.Lease.Attempt != 1 {
			t.Fatalf("host %d got %+v, %v", host, answer.Lease, err)
		}
	}
}

func TestAdvisoryStoreRefusesButNeverFails(t *testing.T) {
	var failures []error
	withAdvisory := func(advisory core.Backend) core.Backend {
		return Combine(newStore().Open(), Advisory(advisory, "beside", func(err error) { failures = append(failures, err) }))
	}

	fallback := newStore()
	lease := hold(t, withAdvisory(fallback.Open()), time.Minute)
	if _, err := newAcquisition(withAdvisory(fallback.Open()), time.Minute, 0).Acquire(t.Context()); !errors.As(err, new(*backends.HeldError)) {
		t.Errorf("a second run got %v", err)
	}

	_, err := fallback.Open().Break(t.Context(), "k", 0, "the test")
	if err := errors.Join(err, lease.Renew(t.Context(), time.Minute), lease.Release(t.Context(), success)); err != nil {
		t.Errorf("after the advisory lease was broken: %v", err)
	}

	lease = hold(t, withAdvisory(&faultyBackend{Backend: fallback.Open(), after: func(int) error { return errNoResponse }}), time.Minute)
	if err := lease.Release(t.Context(), success); err != nil || len(failures) != 1 {
		t.Errorf("with an unresponsive advisory store: got %v and failures %v, want nil and one failure", err, failures)
	}
	wantFree(t, fallback.Open())
}
