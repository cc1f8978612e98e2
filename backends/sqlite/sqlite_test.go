package sqlite

import (
	"context"
	"errors"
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
