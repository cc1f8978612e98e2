package cleanup_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// These tests cover races in which cleanup could lose a done-mark and let a completed run be
// repeated.

// intercepted is a store without optional interfaces. Its hook, before, runs ahead of each matching
// request, but not for the first document of a Load.
type intercepted struct {
	backends.Store
	request string // "load" or "swap"
	kind    storage.Kind
	before  func() error
}

func (s intercepted) arrive(request, name string) error {
	if request != s.request || !s.kind.Has(name) {
		return nil
	}
	return s.before()
}

// Load reads the first document first, as the Store contract requires, and the others in reverse
// order, as the contract allows.
func (s intercepted) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := s.Store.Load(ctx, names...)

	for i := len(names) - 1; i > 0 && err == nil; i-- {
		if err := s.arrive("load", names[i]); err != nil {
			return nil, now, err
		}

		var one []backends.Item
		one, _, err = s.Store.Load(ctx, names[i])
		copy(items[i:], one)
	}
	return items, now, err
}

func (s intercepted) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if err := s.arrive("swap", name); err != nil {
		return backends.Item{}, time.Time{}, err
	}
	return s.Store.Swap(ctx, name, version, data)
}

// beforeFirst wraps s to call f before the first request of the given type and document kind. The
// test fails if there is no such request.
func beforeFirst(t *testing.T, s backends.Store, request string, kind storage.Kind, f func()) backends.Store {
	var happened atomic.Bool
	t.Cleanup(func() {
		if !happened.Load() {
			t.Errorf("the test sent no %s request for a document in %s", request, kind)
		}
	})

	return intercepted{Store: s, request: request, kind: kind, before: func() error {
		if !happened.Swap(true) {
			f()
		}
		return nil
	}}
}

// minute returns a request for the tick at minute n of the previous day.
func minute(n int) backends.Request {
	return tickRequest(time.Now().Add(-Day).Truncate(Day).Add(time.Duration(n) * time.Minute))
}

// runTicks runs the ticks of the minutes in [first, end) successfully.
func runTicks(t *testing.T, b Backend, first, end int) {
	for n := first; n < end; n++ {
		Ran(t, b, minute(n), Success)
	}
}

// untilCompaction is the number of runs after which a new key's document is first compacted.
const untilCompaction = state.PageSize + state.MinRecent

func wantDone(t *testing.T, b Backend, r backends.Request) {
	t.Helper()

	r.Owner = backends.NewOwner()
	_, err := b.Acquire(t.Context(), r)
	if _, done := errors.AsType[*backends.DoneError](err); !done {
		t.Fatalf("run %s has already succeeded: got %v, want a DoneError", r.RunID, err)
	}
}

func TestDoneMarksStayInDocumentWhileArchivingFails(t *testing.T) {
	// The store accepts writes of the key's document and history pages, but not of archived run
	// states.
	s := memory.New(nil)
	b := host(intercepted{Store: s, request: "swap", kind: storage.RunStates, before: func() error { return errors.New("no room") }})

	// Run often enough for several compactions.
	for i := range 40 {
		Ran(t, b, Request(fmt.Sprint(i)), Success)
	}
	if len(Listed(t, s, storage.Pages.Dir("k"))) == 0 {
		t.Fatal("nothing was compacted")
	}

	for i := range 40 {
		wantDone(t, host(s), Request(fmt.Sprint(i)))
	}
}

func TestASuccessDuringArchivingIsNotDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A tick fails.
		s := memory.New(nil)
		tick := minute(0)
		Ran(t, host(s), tick, backends.End{Outcome: backends.Failed})

		// Later ticks push the failed tick's run state out of the key's document. While that state
		// is being archived, another host retries the tick and succeeds.
		slow := beforeFirst(t, s, "swap", storage.Ticks, func() { Ran(t, host(s), tick, Success) })
		runTicks(t, host(slow), 1, untilCompaction)

		wantDone(t, host(s), tick)
	})
}

func TestATickThatIsFoldedDuringAReadIsStillDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := tickRequest(time.Now().Add(time.Minute))

		// An older version, which stores no schedule in run states, has archived each tick in a
		// separate document.
		s := memory.New(nil)
		for range untilCompaction {
			time.Sleep(time.Minute)
			Ran(t, host(s), Request(tickRequest(time.Now()).RunID), Success)
		}

		// The next run records the schedule that these ticks belong to.
		time.Sleep(time.Minute)
		Ran(t, host(s), tickRequest(time.Now()), Success)

		// A late host requests the first tick. After the host has read the tick ranges, but before
		// it reads the tick's own document, a prune moves the tick from that document into the
		// ranges.
		late := beforeFirst(t, s, "load", storage.RunStates, func() {
			Pruned(t, host(s), core.PruneOptions{})
			if len(Listed(t, s, storage.Ticks.Dir("k"))) == 0 {
				t.Error("the tick was not folded")
			}
		})
		wantDone(t, host(late), first)
	})
}

func TestALateDeleteLosesNoDoneMark(t *testing.T) {
	named := func(n int) backends.Request { return Request(fmt.Sprint(n)) }

	for kind, run := range map[storage.Kind]func(int) backends.Request{storage.Ticks: minute, storage.RunStates: named} {
		synctest.Test(t, func(t *testing.T) {
			s := Basic(memory.New(nil))
			runAll := func() {
				for n := range 30 {
					time.Sleep(time.Second)
					Ran(t, host(s), run(n), Success)
				}
			}
			runAll()

			// An operator forgets the key. Because the deletes time out, the operator runs prune to
			// finish the cleanup. The slow store has no conditional deletes.
			var mu sync.Mutex
			var delayed []string
			slow := &hookstore.Store{Store: s, Before: func(_ context.Context, r hookstore.Request) error {
				if r.Op != hookstore.Delete || !kind.Has(r.Names[0]) {
					return nil
				}

				mu.Lock()
				defer mu.Unlock()
				delayed = append(delayed, r.Names...)
				return context.DeadlineExceeded
			}}
			_ = host(slow).Forget(t.Context(), "k", nil)
			Pruned(t, host(s), core.PruneOptions{})

			if kind == storage.Ticks && len(delayed) > 0 {
				t.Errorf("an unconditional delete of %v was sent, which the network could delay or repeat", delayed)
			}

			// The same run ids succeed again and are archived. Only then do the delayed deletes
			// arrive.
			runAll()
			WantSmallDocument(t, s)
			testutil.Check(t, s.Delete(t.Context(), delayed...))

			for n := range 30 {
				wantDone(t, host(s), run(n))
			}
		})
	}
}

func TestTicksAreNotArchivedIntoATombstone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// An older version has replaced the tick ranges with a tombstone, and its delete is
		// delayed.
		s := Basic(memory.New(nil))
		tick, _ := schedule.ParseTick(minute(0).RunID)
		_, _, err := s.Swap(t.Context(), storage.TicksName("k", tick), "", []byte{})
		testutil.Check(t, err)

		runTicks(t, host(s), 0, 30)
		Pruned(t, host(s), core.PruneOptions{})
		testutil.Check(t, s.Delete(t.Context(), storage.TicksName("k", tick)))

		for n := range 30 {
			wantDone(t, host(s), minute(n))
		}
	})
}

func TestLeftoverTombstoneIsDeletedAfterItsPeriod(t *testing.T) {
	now := Clock(0).Now
	s := Basic(memory.New(func() time.Time { return now }))
	name := storage.RunStateNames("k", "0", now, now)[0]
	_, _, err := s.Swap(t.Context(), name, "", []byte{})
	testutil.Check(t, err)

	// The tombstone prevents only its own run id from being archived.
	for i := range 60 {
		now = now.Add(time.Second)
		Ran(t, host(s), Request(fmt.Sprint(i)), Success)
	}
	WantSmallDocument(t, s)

	end := storage.PeriodOf(name).Add(storage.Period)
	for _, now = range []time.Time{end.Add(time.Hour), end.Add(2 * Day)} {
		Pruned(t, host(s), core.PruneOptions{})
		wantDone(t, host(s), Request("0"))

		if left := slices.Contains(Listed(t, s, "r/"), name); left != (now.Sub(end) < Day) {
			t.Errorf("%v after its period ended, the tombstone exists: %v", now.Sub(end), left)
		}
	}
}

func TestDoneMarkArchivedAgainDuringForgetIsKept(t *testing.T) {
	now := Clock(0).Now
	s := Basic(memory.New(func() time.Time { return now }))
	runAll := func() {
		for n := range untilCompaction {
			now = now.Add(time.Second)
			Ran(t, host(s), Request(fmt.Sprint(n)), Success)
		}
	}
	runAll()

	// Leave only one run state in the archive, so that it is the only one that Forget has to
	// remove.
	first := storage.RunStateNames("k", "0", now, now)[0]
	testutil.Check(t, s.Delete(t.Context(), slices.DeleteFunc(Listed(t, s, "r/"), func(name string) bool { return name == first })...))

	testutil.Check(t, host(beforeFirst(t, s, "swap", storage.RunStates, runAll)).Forget(t.Context(), "k", nil))
	wantDone(t, host(s), Request("0"))
}

func TestARunThatBeginsDuringAPruneKeepsItsKey(t *testing.T) {
	now := Clock(0).Now
	s := Basic(memory.New(func() time.Time { return now }))
	Ran(t, host(s), Request(""), Success)
	now = now.Add(Day)

	var l backends.Lease
	slow := beforeFirst(t, s, "swap", storage.Keys, func() { l = Acquired(t, host(s), Request("")) })
	if sum := Pruned(t, host(slow), core.PruneOptions{Idle: time.Hour}); sum.Idle != 0 {
		t.Errorf("got %+v, want no idle key", sum)
	}
	testutil.Check(t, l.Renew(t.Context(), time.Minute))
}
