package take

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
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
	synctest.Test(t, func(t *testing.T) {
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
	})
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
