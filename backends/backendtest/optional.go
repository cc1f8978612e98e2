package backendtest

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

// testPages has names whose order differs between bytes, a language's collation and a walk through folders.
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
		for batch, err := range backends.Batches(t.Context(), b, prefix, 2, patience) {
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
		got, err := backends.ListFrom(t.Context(), b, "s/k/", after, 2)
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("after %s come %v, %v; want %s", after, got, err, want)
		}
	}
}

func testRemove(t *testing.T, open Opener) {
	s := opened(t, open)
	remover, ok := opened(t, open).(backends.Remover)
	if !ok {
		return // a forgotten key keeps a minimal document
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

// testRemoveRace is forget beside a run that starts. A write that was confirmed must stay.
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
