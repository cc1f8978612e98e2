package holder

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

func TestOneRunWinsWithStoresInOppositeOrders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newStore(), newStore()
		slow := func(s *sharedStore) core.Backend {
			return &faultyBackend{Backend: s.Open(), before: func(context.Context, int) error {
				time.Sleep(10 * time.Millisecond)
				return nil
			}}
		}

		var started atomic.Int32
		var hosts sync.WaitGroup
		for _, stores := range []core.Backend{Combine(slow(a), slow(b)), Combine(slow(b), slow(a))} {
			hosts.Go(func() {
				if _, err := newAcquisition(stores, time.Minute, 0).Acquire(t.Context()); err == nil {
					started.Add(1)
				}
			})
		}
		hosts.Wait()

		if n := started.Load(); n != 1 {
			t.Errorf("%d of two runs started", n)
		}
	})
}

// rewrite replaces pattern in the key's document, to simulate a write by lockrun 0.2.0, which drops
// unknown fields.
func rewrite(t *testing.T, s *sharedStore, pattern, with string) {
	t.Helper()

	items, _, _ := s.Load(t.Context(), "k/k")
	data := regexp.MustCompile(pattern).ReplaceAll(items[0].Data, []byte(with))
	if _, _, err := s.Swap(t.Context(), items[0].Name, items[0].Version, data); err != nil || string(data) == string(items[0].Data) {
		t.Fatalf("%v: %s", err, data)
	}
}

func TestAStandbyTakesOverFromAnOldHostThatGotTerm(t *testing.T) {
	for code, takesOver := range map[int]bool{143: true, 1: false} {
		store := newStore()
		running := mustAcquire(t, store.Open(), time.Hour, "tonight")
		if _, err := running.Release(t.Context(), backends.End{Outcome: backends.Failed, ExitCode: &code}); err != nil {
			t.Fatal(err)
		}
		rewrite(t, store, `,"failed":1`, "")

		if _, err := standbyFor(store.Open(), "tonight", 0).Acquire(t.Context()); (err == nil) != takesOver {
			t.Errorf("after exit code %d: %v", code, err)
		}
	}
}

func TestTheHistorySaysThatARunYieldedToAWaiter(t *testing.T) {
	rec := backends.Request{}.Refused(&backends.HeldError{Holder: "ann", Reason: backends.Waiting}, time.Time{})

	if !strings.Contains(rec.Reason, "was free") || strings.Contains(rec.Reason, "held by ann") {
		t.Errorf("recorded reason is %q, want one that says that the key was free", rec.Reason)
	}
}
