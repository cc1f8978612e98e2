package backendtest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/notification"
)

// testPages uses names that sort differently in byte order, locale collation and directory
// traversal order.
func testPages(t *testing.T, open Opener) {
	a, b := opened(t, open), opened(t, open)
	all := []string{"k/A", "k/a", "k/a-b", "k/a_", "k/ab", "k/~2F", "s/K/1", "s/k-/1", "s/k/1", "s/k/10", "s/k/2", "s/k2/1"}
	for _, name := range slices.Backward(all) {
		put(t, a, name, "", "data")
	}

	put(t, a, "k/B", "", "deleted")
	if err := a.Delete(t.Context(), "k/B"); err != nil {
		t.Fatal(err)
	}

	for _, prefix := range []string{"k/", "k/a", "k/a_", "s/", "s/k", "s/k/", "s/k/1", "none/"} {
		var got []string
		for batch, err := range documents.Batches(t.Context(), b, prefix, 2, waitLimit) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, batch...)
		}

		want := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return !strings.HasPrefix(name, prefix) })
		if !slices.Equal(got, want) {
			t.Errorf("the pages of %s have %v, want %v", prefix, got, want)
		}
	}

	for after, want := range map[string]string{"s/k/0": "s/k/1 s/k/10", "s/k/11": "s/k/2", "s/k/3": ""} {
		got, err := documents.ListFrom(t.Context(), b, "s/k/", after, 2)
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("after %s come %v, %v; want %s", after, got, err, want)
		}
	}
}

func testVersionsAlone(t *testing.T, open Opener) {
	s := opened(t, open)
	versioner, ok := s.(interface {
		Versions(context.Context, ...string) ([]string, time.Time, error)
	})
	if !ok {
		return // polls read whole documents instead
	}

	long, empty := put(t, s, "k/x", "", "some\nlines that are longer than a version"), put(t, s, "k/a", "", "")
	versions, now, err := versioner.Versions(t.Context(), "k/x", "k/absent", "k/a")
	if errors.Is(err, errors.ErrUnsupported) {
		return
	}

	if want := []string{long.Version, "", empty.Version}; err != nil || now.IsZero() || !slices.Equal(versions, want) {
		t.Errorf("Versions = %q, %v, %v; want %q", versions, now, err, want)
	}
}

func testRemove(t *testing.T, open Opener) {
	s := opened(t, open)
	remover, ok := opened(t, open).(backends.Remover)
	if !ok {
		return // a forgotten key leaves a placeholder document instead
	}
	first := put(t, s, "k/x", "", "same")
	second := put(t, s, "k/x", first.Version, "same")

	err := remover.Remove(t.Context(), "k/x", first.Version)
	if is := load(t, s, "k/x"); !same(is, second) {
		t.Fatalf("Remove of an old version left %+v", is)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return
	}
	if !errors.Is(err, backends.ErrConflict) {
		t.Errorf("Remove of an old version = %v", err)
	}

	for range 2 {
		if err := remover.Remove(t.Context(), "k/x", second.Version); err != nil {
			t.Fatal(err)
		}
	}
	if names, err := s.List(t.Context(), "k/"); err != nil || len(names) > 0 {
		t.Errorf("after Remove, List = %v, %v", names, err)
	}

	put(t, s, "k/x", "", "same")
	if err := remover.Remove(t.Context(), "k/x", second.Version); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("a late Remove = %v", err)
	}
}

// testRemoveRace races Remove against Swap, as when a key is forgotten while a run starts. An
// acknowledged write must survive.
func testRemoveRace(t *testing.T, open Opener) {
	s := opened(t, open)
	remover, ok := opened(t, open).(backends.Remover)
	if !ok {
		return
	}

	for _, name := range []string{"k/a", "k/b", "k/c", "k/d", "k/e"} {
		old := put(t, s, name, "", "old")

		var removal sync.WaitGroup
		removal.Go(func() { _ = remover.Remove(t.Context(), name, old.Version) })
		written, _, err := s.Swap(t.Context(), name, old.Version, []byte("new"))
		removal.Wait()

		if is := load(t, s, name); err == nil && !same(is, written) {
			t.Errorf("%+v was written, but there is %+v", written, is)
		}
	}
}

func testCreateIf(t *testing.T, open Opener) {
	s := opened(t, open)
	creator, ok := opened(t, open).(backends.Creator)
	if !ok {
		return // each key is read before it is created instead
	}

	absent := backends.Item{Name: "p/other"}
	first, now, err := creator.CreateIf(t.Context(), "k/a", []byte("one"), absent)
	if errors.Is(err, errors.ErrUnsupported) {
		return
	}
	if err != nil || now.IsZero() || string(first.Data) != "one" || !same(load(t, s, "k/a"), first) {
		t.Fatalf("CreateIf = %+v at %v, %v", first, now, err)
	}

	refused := func(name string, other backends.Item) {
		t.Helper()
		before := load(t, s, name)
		_, _, err := creator.CreateIf(t.Context(), name, []byte("two"), other)
		if is := load(t, s, name); !errors.Is(err, backends.ErrConflict) || !same(is, before) {
			t.Errorf("CreateIf of %s beside %+v = %v, and left %+v", name, other, err, is)
		}
	}
	refused("k/a", absent)

	old := put(t, s, "p/other", "", "same")
	current := put(t, s, "p/other", old.Version, "same")
	refused("k/b", absent)
	refused("k/b", old)
	refused("k/b", backends.Item{Name: "p/gone", Version: current.Version})

	_, _, err = creator.CreateIf(t.Context(), "k/b", []byte("two"), current)
	if names, _ := s.List(t.Context(), "k/"); err != nil || len(names) != 2 {
		t.Errorf("CreateIf = %v, and there are %v", err, names)
	}
}

// testNext makes three changes: one that fits into any notification, one that is too large, and one
// that is not marked with notification.Awaited.
func testNext(t *testing.T, open Opener) {
	s := opened(t, open)
	notifier, ok := opened(t, open).(backends.Notifier)
	if !ok {
		return // waiters read the document after each change instead
	}

	awaited := notification.Awaited(t.Context())
	is := put(t, s, "k/next", "", "first")
	for i, ctx := range []context.Context{awaited, awaited, t.Context()} {
		var writer sync.WaitGroup
		old := is
		writer.Go(func() {
			time.Sleep(50 * time.Millisecond) // let the watch start; the test passes either way
			is, _, _ = s.Swap(ctx, old.Name, old.Version, bytes.Repeat([]byte("'\\\n"), 1+i%2*3000))
		})

		next, err := notifier.Next(Within(t, waitLimit), old.Name, old.Version)
		writer.Wait()
		if err != nil || !same(next, is) || !same(load(t, s, is.Name), is) {
			t.Fatalf("%d: Next = %.40q, %v; want %.40q", i, next, err, is)
		}
	}
}
