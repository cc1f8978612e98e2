package sqlite

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestStore(t *testing.T) {
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener {
		path := filepath.Join(t.TempDir(), "lockrun.db")
		return func() backends.Store { return opened(t, path, backends.Options{}) }
	})
}

func TestWatchReportsADeadline(t *testing.T) {
	s := opened(t, filepath.Join(t.TempDir(), "lockrun.db"), backends.Options{})
	defer s.Close()

	err := s.Watch(testutil.Overdue{Context: t.Context()}, "k/x", "")
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline's error", err)
	}
}

func opened(t testing.TB, path string, o backends.Options) *Store {
	t.Helper()
	s, err := Open(&backends.URL{Scheme: "sqlite", Path: path}, o)
	if err != nil {
		t.Fatal(err)
	}
	return s.(*Store)
}

func TestNoCreateLeavesADeletedFileMissing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lockrun.db")
	creator, s := opened(t, path, backends.Options{}), opened(t, path, backends.Options{NoCreate: true})
	defer creator.Close()
	defer s.Close()

	_, _, err := creator.Load(t.Context(), "k/x")
	testutil.Check(t, err)
	item, _, err := s.Swap(t.Context(), "k/x", "", []byte("held"))
	testutil.Check(t, err)
	testutil.Check(t, os.Remove(path))

	if _, _, err := s.Swap(t.Context(), "k/x", item.Version, nil); err == nil || errors.Is(err, backends.ErrConflict) {
		t.Errorf("the write returned %v, want an error other than a conflict", err)
	}
	if items, _, err := s.Load(t.Context(), "k/x"); err != nil || items[0].Version != "" {
		t.Errorf("got %v, %v; want an empty store", items, err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("the file was created again")
	}
}
