// Package backendtest is the conformance suite that every [backends.Store] must pass; start with
// [RunStore]. It covers the document operations, contention for a lease, network faults and
// regressions. The lease rules that do not depend on the store are tested in package lease.
//
// [RunNetwork], [Reconnects], [SparesConnections] and [NoticeSuffices] take a proxy from an
// internal package, so only the stores in lockrun's own repository can call them.
package backendtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
)

// Opener opens a new client of the same store, as another host would.
type Opener func() backends.Store

// waitLimit bounds waits for expected events. Only a failing test waits this long.
const waitLimit = time.Minute

// Promptly is how long a call may take to return after its context is done, allowing for a busy
// machine. A store that ignored the context would take at least 10 s to give up.
const Promptly = 8 * time.Second

// cases lists the tests that every store must pass.
var cases = map[string]func(t *testing.T, open Opener){
	"swaps":                     testSwaps,
	"any name and any data":     testAnyData,
	"lists a folder":            testList,
	"lists in pages":            testPages,
	"removes on a condition":    testRemove,
	"tells versions":            testVersionsAlone,
	"creates on a condition":    testCreateIf,
	"a report has the document": testNext,
	"a removal or a write wins": testRemoveRace,
	"one of many writers wins":  testOneWriterWins,
	"versions never come again": testVersions,
	"watchers wake":             testWatch,
	"an ended context ends it":  testContext,
	"init and doctor":           testOperator,
	"a late repetition is new":  testLateRepetition,
	"first come, first served":  testQueue,
	"a holder hears of a stop":  testStop,
	"a forgotten key":           testForget,
	"output snapshots":          func(t *testing.T, open Opener) { snapshottest.Lifecycle(t, opened(t, open), "k") },
	"a long run is done":        testLongRun,
	"an operator marks a run":   testOperatorsMark,
	"expected schedules":        testExpect,
	"a moved job":               testMove,
	"swaps in a batch":          testSwapAll,
	"a lost document":           testLostDocument,
	"a rival after data loss":   testRival,
	"an interrupted request":    testInterrupted,
	"contenders":                func(t *testing.T, open Opener) { Contend(t, open, Fight{}) },
}

// RunStore runs the conformance suite, except for [RunNetwork]. fresh must create an empty store
// for each test.
func RunStore(t *testing.T, fresh func(t *testing.T) Opener) { run(t, fresh, "") }

// RunDocuments is like [RunStore], but omits the [Contend] test. It is sufficient for a store that
// shares its implementation with another store.
func RunDocuments(t *testing.T, fresh func(t *testing.T) Opener) { run(t, fresh, "contenders") }

func run(t *testing.T, fresh func(t *testing.T) Opener, except string) {
	t.Run("Store", func(t *testing.T) { // blocks until the parallel subtests finish
		for name, f := range cases {
			if name == except {
				continue
			}
			t.Run(name, func(t *testing.T) {
				open := fresh(t)
				t.Parallel()
				f(t, open)
			})
		}
	})
}

// RunSimulated is like [RunStore], but runs in simulated time, for a store without a server.
// [Contend] still runs in real time, because renewals are timed with the boot clock.
func RunSimulated(t *testing.T, fresh func(t *testing.T) Opener) {
	for name, f := range cases {
		t.Run(name, func(t *testing.T) {
			if name == "contenders" {
				f(t, fresh(t))
				return
			}
			synctest.Test(t, func(t *testing.T) { f(t, fresh(t)) })
		})
	}
}

func opened(t *testing.T, open Opener) backends.Store {
	s := open()
	t.Cleanup(func() { s.Close() })
	return s
}

func load(t *testing.T, s backends.Store, name string) backends.Item {
	t.Helper()
	items, _, err := s.Load(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return items[0]
}

// put writes a document, and fails the test on any error, including a conflict.
func put(t *testing.T, s backends.Store, name, version, data string) backends.Item {
	t.Helper()
	is, now, err := s.Swap(t.Context(), name, version, []byte(data))
	if err != nil || is.Name != name || is.Version == "" || is.Version == version || string(is.Data) != data || now.IsZero() {
		t.Fatalf("Swap %s at %q = %+v at %v, %v", name, version, is, now, err)
	}
	return is
}

func same(a, b backends.Item) bool {
	return a.Name == b.Name && a.Version == b.Version && bytes.Equal(a.Data, b.Data)
}

func testSwaps(t *testing.T, open Opener) {
	a, b := opened(t, open), opened(t, open)
	if it := load(t, a, "k/x"); it.Version != "" || it.Name != "k/x" {
		t.Fatalf("a document that does not exist is %+v", it)
	}
	first := put(t, a, "k/x", "", "one")
	second := put(t, b, "k/x", first.Version, "two")
	for _, version := range []string{"", first.Version} {
		if is, _, err := a.Swap(t.Context(), "k/x", version, []byte("three")); !errors.Is(err, backends.ErrConflict) || !same(is, second) {
			t.Errorf("Swap at %q = %+v, %v; want the conflict and %+v", version, is, err, second)
		}
	}
	if is, _, err := a.Swap(t.Context(), "k/none", first.Version, nil); !errors.Is(err, backends.ErrConflict) || is.Version != "" {
		t.Errorf("Swap of a document that does not exist = %+v, %v", is, err)
	}
	items, now, err := a.Load(t.Context(), "k/none", "k/x", "k/y")
	if err != nil || len(items) != 3 || items[0].Version != "" || !same(items[1], second) || items[2].Name != "k/y" {
		t.Errorf("Load = %+v, %v", items, err)
	}
	if time.Since(now).Abs() > time.Minute {
		t.Errorf("the clock says %v", now)
	}
}

func testAnyData(t *testing.T, open Opener) {
	a, b := opened(t, open), opened(t, open)
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	long := "k/" + strings.Repeat("~C3~B6", 141) // 848 bytes
	for name, data := range map[string]string{
		"k/A-b_9~2F": string(every), "k/a-b_9~2F": "in lower case", long: "a long name", long[:len(long)-1] + "7": "its neighbour",
		"s/k/0123": strings.Repeat(`{"a":"line\n"}`+"\n", 18_000), // the size of a run with its output
	} {
		it := put(t, a, name, "", data)
		if is := load(t, b, name); !same(is, it) {
			t.Errorf("%.20s: %d bytes came back as %d", name, len(it.Data), len(is.Data))
		}
	}
}

func testList(t *testing.T, open Opener) {
	a, b := opened(t, open), opened(t, open)
	var want []string
	for i := range 30 {
		want = append(want, fmt.Sprintf("s/k/%02d", i))
	}
	for _, name := range append([]string{"s/k2/1", "s/K/1", "k/k", "s/~/1"}, want...) {
		put(t, a, name, "", "")
	}
	list := func(prefix string) []string {
		names, err := b.List(t.Context(), prefix)
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(names)
		return names
	}
	if names := list("s/k/"); !slices.Equal(names, want) {
		t.Errorf("List = %v", names)
	}
	if names := list("s/"); len(names) != 33 {
		t.Errorf("List of all = %v", names)
	}
	if err := b.Delete(t.Context(), append([]string{"s/k/none"}, want[1:]...)...); err != nil {
		t.Fatal(err)
	}
	if names := list("s/k/"); !slices.Equal(names, want[:1]) {
		t.Errorf("after Delete: %v", names)
	}
	if names := list("none/"); len(names) > 0 {
		t.Errorf("List of nothing = %v", names)
	}
}

func testOneWriterWins(t *testing.T, open Opener) {
	first := put(t, opened(t, open), "k/x", "", "0")
	for round, version := range []string{first.Version, ""} {
		name := []string{"k/x", "k/new"}[round]
		var won atomic.Int32
		var all sync.WaitGroup
		for i := range 16 {
			s := opened(t, open)
			all.Go(func() {
				is, _, err := s.Swap(t.Context(), name, version, fmt.Append(nil, i))
				if err == nil {
					won.Add(1)
				} else if !errors.Is(err, backends.ErrConflict) || is.Version == version {
					t.Errorf("Swap = %+v, %v", is, err)
				}
			})
		}
		if all.Wait(); won.Load() != 1 {
			t.Errorf("%s: %d writers won", name, won.Load())
		}
	}
}

func testVersions(t *testing.T, open Opener) {
	s := opened(t, open)
	seen := map[string]bool{}
	for range 5 {
		first := put(t, s, "k/x", "", "same")
		second := put(t, s, "k/x", first.Version, "same")
		if seen[first.Version] || seen[second.Version] {
			t.Fatalf("a version came again: %s or %s", first.Version, second.Version)
		}
		seen[first.Version], seen[second.Version] = true, true
		if err := s.Delete(t.Context(), "k/x"); err != nil {
			t.Fatal(err)
		}
	}
}

// testWatch uses its own document name and a new client for each watch, to avoid the spurious
// wake-ups that a Watcher is allowed. PostgreSQL reports changes to the same name in another test's
// table, and a reused connection may still deliver the previous notification.
func testWatch(t *testing.T, open Opener) {
	a := opened(t, open)
	if _, ok := a.(backends.Watcher); !ok {
		return // waiters poll instead
	}
	it := put(t, a, "k/watched", "", "1")
	woken := make(chan error)
	watch := func(version string) {
		w := opened(t, open).(backends.Watcher)
		go func() { woken <- w.Watch(t.Context(), "k/watched", version) }()
	}
	for i, change := range []func(){
		func() { it = put(t, a, "k/watched", it.Version, "2") },
		func() { _ = a.Delete(t.Context(), "k/watched") },
		func() { it = put(t, a, "k/watched", "", "3") },
	} {
		watch(it.Version)
		select {
		case err := <-woken:
			t.Fatalf("%d: woken before the change: %v", i, err)
		case <-time.After(100 * time.Millisecond):
		}
		if change(); i == 1 {
			it.Version = ""
		}
		select {
		case err := <-woken:
			if err != nil {
				t.Errorf("%d: %v", i, err)
			}
		case <-time.After(waitLimit):
			t.Fatalf("%d: not woken by the change", i)
		}
	}
	watch("another")
	if err := <-woken; err != nil {
		t.Errorf("a change of long ago: %v", err)
	}
}

// testContext checks that calls return promptly once their context is done. They may still succeed.
func testContext(t *testing.T, open Opener) {
	s := opened(t, open)
	it := put(t, s, "k/unchanged", "", "1")
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(20*time.Millisecond, cancel)
	began := time.Now()
	if w, ok := s.(backends.Watcher); ok {
		if err := w.Watch(ctx, "k/unchanged", it.Version); err == nil && ctx.Err() == nil {
			t.Error("Watch returned without a change")
		}
	}
	<-ctx.Done()
	if _, _, err := s.Swap(ctx, "k/y", "", nil); errors.Is(err, backends.ErrConflict) {
		t.Errorf("Swap = %v after its context had ended", err)
	}
	if _, _, err := s.Load(ctx, "k/unchanged"); time.Since(began) > Promptly {
		t.Errorf("Load returned after %v, %v", time.Since(began), err)
	}
}

// testOperator checks that Init is safe to repeat, even concurrently, and that Doctor fills in the
// required fields of each Check.
func testOperator(t *testing.T, open Opener) {
	it := put(t, opened(t, open), "k/x", "", "1")
	var all sync.WaitGroup
	for range 4 {
		if s, ok := opened(t, open).(backends.Initer); ok {
			all.Go(func() {
				if err := s.Init(t.Context()); err != nil || s.InitPlan() == "" {
					t.Errorf("Init = %v; the plan is %q", err, s.InitPlan())
				}
			})
		}
	}
	all.Wait()
	s := opened(t, open)
	if is := load(t, s, "k/x"); !same(is, it) {
		t.Errorf("after Init there is %+v", is)
	}
	if d, ok := s.(backends.Doctor); ok {
		for _, c := range d.Doctor(t.Context()) {
			if c.Backend != s.Name() || c.Check == "" || c.Cause == "" || !c.OK && c.Remedy == "" {
				t.Errorf("%+v", c)
			}
		}
	}
}
