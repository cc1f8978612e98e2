package lease

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// billed is a store that charges for each request and has no change notifications.
type billed struct{ backends.Store }

func (billed) Billed() bool { return true }

// await acquires a lease as a run with --wait does. It returns nil if ctx ends first.
func await(ctx context.Context, b public, r backends.Request) backends.Lease {
	for ctx.Err() == nil {
		l, err := b.Full().Acquire(ctx, core.Plain(r))
		if err == nil {
			return l
		}

		if err := b.Wait(ctx, r); err != nil {
			retry.Sleep(ctx, time.Second)
		}
	}
	return nil
}

// queueUp starts n waiters, each with a short job, and checks that they run in arrival order. The
// returned function waits for them to finish.
func queueUp(t *testing.T, s backends.Store, n int, apart time.Duration) (served func()) {
	var all sync.WaitGroup
	var next atomic.Int32

	for i := range n {
		all.Go(func() {
			l := await(t.Context(), host(s), Request(""))
			if turn := int(next.Add(1)) - 1; turn != i {
				t.Errorf("waiter %d got turn %d", i, turn)
			}

			time.Sleep(10 * time.Millisecond)
			if err := l.Release(t.Context(), Success); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(apart)
	}
	return all.Wait
}

func TestRequestsPerHandoverDoNotGrow(t *testing.T) {
	perHandover := func(wrap func(backends.Store) backends.Store, n int) (requests float64) {
		synctest.Test(t, func(t *testing.T) {
			s := &counted{Store: memory.New(nil)}
			l := Acquired(t, host(s), Request(""))
			served := queueUp(t, wrap(s), n, time.Millisecond)

			s.n.Store(0)
			testutil.Check(t, l.Release(t.Context(), Success))
			began := time.Now()
			served()
			t.Log(n, "waiters took", time.Since(began))
			requests = float64(s.n.Load()) / float64(n)
		})
		return requests
	}

	for name, wrap := range map[string]func(backends.Store) backends.Store{"watching": Full, "polling": Basic} {
		few, many := perHandover(wrap, 20), perHandover(wrap, 200)
		t.Logf("%s: %.1f requests per handover with 20 waiters, %.1f with 200", name, few, many)
		if many > 1.5*few { // a long queue lasts long enough that its entries are refreshed
			t.Error("requests per handover grow with the length of the queue")
		}
	}
}

// countNames wraps s in a store that adds the number of names that List returns to n.
func countNames(s backends.Store, n *atomic.Int32) *hookstore.Store {
	return &hookstore.Store{Store: s, OnList: func(ctx context.Context, prefix string) ([]string, error) {
		names, err := s.List(ctx, prefix)
		n.Add(int32(len(names)))
		return names, err
	}}
}

func TestAHandoverDoesNotListTheWholeQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiters = 50
		var names atomic.Int32
		s := countNames(memory.New(nil), &names).WithOptional()
		l := Acquired(t, host(s), Request(""))
		served := queueUp(t, s, waiters, time.Millisecond)

		names.Store(0)
		testutil.Check(t, l.Release(t.Context(), Success))
		served()

		if n := names.Load(); n > waiters {
			t.Errorf("%d handovers listed %d names", waiters, n)
		}
	})
}

// A holder that archives old records writes the key's document again after its release. The next
// waiter's write then conflicts and must be retried.
func TestAWaiterThatLosesARaceDoesNotListTheWholeQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var names atomic.Int32
		s := countNames(memory.New(nil), &names).WithOptional()
		l := Acquired(t, host(s), Request(""))

		first, r := host(s), Request("")
		waited := make(chan error)
		go func() { waited <- first.Wait(t.Context(), r) }()
		time.Sleep(time.Millisecond)
		served := queueUp(t, s, 20, time.Millisecond)

		testutil.Check(t, l.Release(t.Context(), Success))
		testutil.Check(t, <-waited)

		items, _, err := s.Load(t.Context(), storage.KeyName(r.Key))
		testutil.Check(t, err)
		_, _, err = s.Swap(t.Context(), items[0].Name, items[0].Version, items[0].Data)
		testutil.Check(t, err)

		names.Store(0)
		l = Acquired(t, first, r)
		if n := names.Load(); n > 0 {
			t.Errorf("Acquire listed %d names, want 0", n)
		}

		testutil.Check(t, l.Release(t.Context(), Success))
		served()
	})
}

func TestAWaiterThatMovesUpListsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lists atomic.Int32
		s := (&hookstore.Store{Store: memory.New(nil), Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.ListFrom && r.Names[0] == "q/k/" {
				lists.Add(1)
			}
			return nil
		}}).WithOptional()
		l := Acquired(t, host(s), Request(""))
		served := queueUp(t, s, 5, time.Millisecond)

		lists.Store(0)
		testutil.Check(t, l.Release(t.Context(), Success))
		served()

		if n := lists.Load(); n > 0 {
			t.Errorf("the queue was listed %d times", n)
		}
	})
}

// notifying is a store whose change notifications include the document.
type notifying struct{ *counted }

func (s notifying) Next(ctx context.Context, name, version string) (backends.Item, error) {
	if err := s.Watch(ctx, name, version); err != nil {
		return backends.Item{}, err
	}

	items, _, err := s.Store.Load(ctx, name)
	return items[0], err
}

func TestRequestsFromReleaseToGrant(t *testing.T) {
	for _, want := range []int32{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := &counted{Store: memory.New(nil)}
			s := map[int32]backends.Store{1: notifying{c}, 2: c}[want]
			l := Acquired(t, host(c.Store), Request(""))
			go await(t.Context(), host(s), Request(""))
			synctest.Wait()

			c.n.Store(0)
			testutil.Check(t, l.Release(t.Context(), Success))
			synctest.Wait()

			wantHeld(t, c.Store)
			if n := c.n.Load(); n != want {
				t.Errorf("%T: %d requests, want %d", s, n, want)
			}
		})
	}
}

func TestDeadWaitersDelayQueueOnlyBriefly(t *testing.T) {
	for _, c := range []struct {
		wrap func(backends.Store) backends.Store
		most time.Duration
	}{
		{wrap: Full, most: 13 * time.Second},
		{wrap: Basic, most: 13 * time.Second},
		{wrap: func(s backends.Store) backends.Store { return billed{s} }, most: 43 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := c.wrap(memory.New(nil))
			l := Acquired(t, host(s), Request(""))
			alive, kill := context.WithCancel(t.Context())
			for range 5 {
				go await(alive, host(s), Request(""))
				synctest.Wait()
			}
			served := queueUp(t, s, 1, time.Millisecond)

			kill()
			killed := time.Now()
			synctest.Wait()
			testutil.Check(t, l.Release(t.Context(), Success))
			served()

			if took := time.Since(killed); took > c.most {
				t.Errorf("%T: the queue took %v", s, took)
			}

			time.Sleep(2 * time.Minute)
			Pruned(t, host(s), core.PruneOptions{})
			if left := Listed(t, s, "q/"); len(left) > 0 {
				t.Errorf("remaining documents: %v", left)
			}
		})
	}
}

func TestQueueOrderSurvivesOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down atomic.Bool
		s := &hookstore.Store{Store: memory.New(nil), Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Load && down.Load() {
				return errors.New("it is down")
			}
			return nil
		}}
		Acquired(t, host(s), Request(""))
		served := queueUp(t, s, 10, 370*time.Millisecond)

		down.Store(true)
		time.Sleep(5 * time.Minute)
		down.Store(false)

		served()
	})
}

func TestABackendKeepsNothingOfFinishedRuns(t *testing.T) {
	b := host(memory.New(nil))

	Ran(t, b, Request("r"), Success)

	abandoned := Request("")
	Acquired(t, b, abandoned)
	testutil.Check(t, b.Abandon(t.Context(), abandoned))

	lost := Acquired(t, b, Request(""))
	_, err := b.Break(t.Context(), "k", 0, "ops")
	testutil.Check(t, err)
	_ = lost.Renew(t.Context(), time.Minute)
	testutil.Check(t, b.Pause(t.Context(), "other", backends.Pause{}))

	if n := reflect.ValueOf(b.store).Elem().FieldByName("cache").Len(); n > 0 {
		t.Errorf("%d documents are cached", n)
	}
	if n := len(b.owners.byID); n > 0 {
		t.Errorf("%d owners are kept", n)
	}
}

// A waiter calls Probe from another goroutine to report its progress, possibly while its queue
// entry is being refreshed. The race detector checks that this is safe.
func TestProbeDuringWaitReportsQueuePosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		l := Acquired(t, host(s), Request(""))
		served := queueUp(t, s, 2, time.Millisecond)

		b, r := host(s), Request("")
		granted := make(chan backends.Lease)
		go func() { granted <- await(t.Context(), b, r) }()

		for range 5 {
			time.Sleep(freePace.beat)

			refused, isHeld := errors.AsType[*backends.HeldError](core.Of(b).Probe(t.Context(), core.Request{Request: r, ShowsPlace: true}))
			if !isHeld || refused.Place != 3 {
				t.Errorf("the third waiter got %#v", refused)
			}
		}

		testutil.Check(t, l.Release(t.Context(), Success))
		served()
		testutil.Check(t, (<-granted).Release(t.Context(), Success))
	})
}
