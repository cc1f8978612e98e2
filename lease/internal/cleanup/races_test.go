package cleanup_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Each story here is a moment at which cleaning could lose a done-mark, and so let a run be repeated.

// intercepted is a store without optional abilities, on which something happens just before a request arrives.
type intercepted struct {
	backends.Store
	request string // load, swap or delete
	kind    storage.Kind
	before  func() error
}

func (s intercepted) arrive(request, name string) error {
	if request != s.request || !s.kind.Has(name) {
		return nil
	}
	return s.before()
}

// Load reads the first document first, as a store must, and the others backwards, as it may.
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

func (s intercepted) Delete(ctx context.Context, names ...string) error {
	if err := s.arrive("delete", names[0]); err != nil {
		return err
	}
	return s.Store.Delete(ctx, names...)
}

// meanwhile lets f happen before the first such request. The test fails if there is none.
func meanwhile(t *testing.T, s backends.Store, request string, kind storage.Kind, f func()) backends.Store {
	var happened atomic.Bool
	t.Cleanup(func() {
		if !happened.Load() {
			t.Errorf("the story never got to a %s in %s", request, kind)
		}
	})

	return intercepted{Store: s, request: request, kind: kind, before: func() error {
		if !happened.Swap(true) {
			f()
		}
		return nil
	}}
}

// minute returns a request for the tick of a minute of the last day.
func minute(n int) backends.Request {
	return tickRequest(time.Now().Add(-Day).Truncate(Day).Add(time.Duration(n) * time.Minute))
}

// runTicks runs the ticks of the minutes from first to just before end, with success.
func runTicks(t *testing.T, b Backend, first, end int) {
	for n := first; n < end; n++ {
		Ran(t, b, minute(n), Success)
	}
}

// untilCompaction is how many runs a new key has until its document is first compacted.
const untilCompaction = state.PageSize + state.LeastRecent

func wantDone(t *testing.T, b Backend, r backends.Request) {
	t.Helper()

	r.Owner = backends.NewOwner()
	_, err := b.Acquire(t.Context(), r)
	if _, done := errors.AsType[*backends.DoneError](err); !done {
		t.Fatalf("run %s has succeeded, and is not refused as done: %v", r.RunID, err)
	}
}

func TestMarksStayInTheDocumentWhileArchivingFails(t *testing.T) {
	// The store takes the key's document and its pages, but no archived mark.
	s := memory.New(nil)
	b := host(intercepted{Store: s, request: "swap", kind: storage.Marks, before: func() error { return errors.New("no room") }})

	// There are enough runs for several compactions.
	for i := range 40 {
		Ran(t, b, Request(fmt.Sprint(i)), Success)
	}
	if len(Listed(t, s, storage.Pages.Folder("k"))) == 0 {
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

		// Later ticks push its mark out of the document. While the failure is on its way to the archive, another host
		// repeats the tick, with success.
		slow := meanwhile(t, s, "swap", storage.Ticks, func() { Ran(t, host(s), tick, Success) })
		runTicks(t, host(slow), 1, untilCompaction)

		wantDone(t, host(s), tick)
	})
}

func TestATickThatIsFoldedDuringAReadIsStillDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := tickRequest(time.Now().Add(time.Minute))

		// An older release, which stores no schedule in a mark, has archived ticks in documents of their own.
		s := memory.New(nil)
		for range untilCompaction {
			time.Sleep(time.Minute)
			Ran(t, host(s), Request(tickRequest(time.Now()).RunID), Success)
		}

		// The next run shows which schedule they belong to.
		time.Sleep(time.Minute)
		Ran(t, host(s), tickRequest(time.Now()), Success)

		// A late host asks for the first. It has read the ranges, and not yet the tick's own document, when a prune moves
		// the tick from there into the ranges.
		late := meanwhile(t, s, "load", storage.Marks, func() {
			Pruned(t, host(s), backends.PruneOptions{})
			if len(Listed(t, s, storage.Ticks.Folder("k"))) == 0 {
				t.Error("the tick was not folded")
			}
		})
		wantDone(t, host(late), first)
	})
}

func TestTicksAreNotArchivedIntoATombstone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A key has ranges of ticks, on a store that cannot delete on a condition.
		s := Basic(memory.New(nil))
		runTicks(t, host(s), 0, untilCompaction)

		// An operator forgets the key. The ranges have been emptied, but their deletion is slow. Meanwhile the job goes
		// on, until it archives ticks that belong into the same document.
		const first, end = 100, 100 + untilCompaction
		slow := meanwhile(t, s, "delete", storage.Ticks, func() { runTicks(t, host(s), first, end) })
		Must(t, host(slow).Forget(t.Context(), "k", nil))

		for n := first; n < end; n++ {
			wantDone(t, host(s), minute(n))
		}
	})
}
