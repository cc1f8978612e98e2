package take

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
)

// storesOf are n fresh stores, and what a run that names them in this order asks.
func storesOf(n int) (stores []*sharedStore, open func() *Several) {
	for range n {
		stores = append(stores, newStore())
	}
	return stores, func() *Several {
		s := &Several{}
		for _, store := range stores {
			s.All = append(s.All, store.Open())
		}
		s.Backend = s.All[0]
		return s
	}
}

func wantAllFree(t *testing.T, stores []*sharedStore) {
	t.Helper()
	for _, s := range stores {
		wantFree(t, s.Open())
	}
}

func TestSeveralGrantAllOrNothing(t *testing.T) {
	stores, open := storesOf(3)
	rival := hold(t, stores[2].Open(), time.Minute)
	r := askFor(nil, time.Minute, 0).Request
	r.Last, r.RunID = true, "r1"
	_, err := open().Acquire(t.Context(), r)
	var held *backends.HeldError
	if !errors.As(err, &held) || held.Token != rival.Grant().Token || !strings.Contains(held.Reason, "on memory:") {
		t.Fatalf("it was answered %v; want the refusal of the third store", err)
	}
	wantAllFree(t, stores[:2])
	if h, err := stores[0].Open().History(t.Context(), backends.Query{}); err != nil || len(h) != 1 || h[0].Outcome != backends.Skipped || h[0].RunID != "r1" {
		t.Errorf("the first store recorded %+v, %v", h, err)
	}
	if h, _ := stores[1].Open().History(t.Context(), backends.Query{}); len(h) != 0 {
		t.Errorf("the second store recorded %+v", h)
	}
}

func TestSeveralAreLostWithOne(t *testing.T) {
	stores, open := storesOf(3)
	for i, s := range stores {
		l := hold(t, open(), time.Minute)
		if err := l.Renew(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		s.Open().Break(t.Context(), "k", 0, "the test")
		if err := l.Renew(t.Context(), time.Minute); !errors.Is(err, backends.ErrLost) {
			t.Errorf("store %d has lost it, and a renewal says %v", i, err)
		}
		if err := l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); !errors.Is(err, backends.ErrLost) {
			t.Errorf("store %d has lost it, and the release says %v", i, err)
		}
		wantAllFree(t, stores)
		h, err := stores[0].Open().History(t.Context(), backends.Query{Limit: 1})
		if err != nil || len(h) != 1 || h[0].Outcome == backends.Succeeded {
			t.Errorf("store %d has lost it, and the first recorded %+v, %v", i, h, err)
		}
	}
}

// stuck is a lease whose store does not answer.
type stuck struct{ backends.Lease }

func (stuck) Renew(ctx context.Context, _ time.Duration) error  { <-ctx.Done(); return ctx.Err() }
func (stuck) Release(ctx context.Context, _ backends.End) error { <-ctx.Done(); return ctx.Err() }

func TestASilentStoreLeavesTimeForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		stores, open := storesOf(2)
		l := hold(t, open(), time.Minute).(leases)
		stores[1].Open().Break(t.Context(), "k", 0, "the test")
		if err := (leases{{stuck{l[0]}, "silent"}, l[1]}).Renew(ctx, time.Minute); !errors.Is(err, backends.ErrLost) {
			t.Errorf("behind a silent store a loss is reported as %v", err)
		}
		if err := (leases{l[0], {stuck{l[1]}, "silent"}}).Release(ctx, backends.End{Outcome: backends.Succeeded}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the release says %v", err)
		}
		wantAllFree(t, stores)
	})
}

// Hosts that name the stores in different orders refuse each other, and all get through in the end, one at a time.
func TestSeveralInAnyOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores, open := storesOf(3)
		var inside, total atomic.Int32
		var hosts sync.WaitGroup
		for n := range 4 {
			s := open()
			s.All = append(s.All[n%3:], s.All[:n%3]...)
			s.Backend = s.All[0]
			hosts.Go(func() {
				for range 10 {
					g, err := askFor(s, time.Minute, config.WaitForever).Acquire(t.Context())
					if err != nil {
						t.Error(err)
						return
					}
					if n := inside.Add(1); n != 1 {
						t.Errorf("%d at the same time", n)
					}
					time.Sleep(time.Second)
					inside.Add(-1)
					total.Add(1)
					if err := g.Lease.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		hosts.Wait()
		if total.Load() != 40 {
			t.Errorf("%d of 40 runs", total.Load())
		}
		wantAllFree(t, stores)
	})
}
