package sqlite

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/lease"
)

// hangSyncs makes syncs of the database hang until the test ends, by putting a FIFO in the place of
// the write-ahead log. An open connection keeps using the real log.
func hangSyncs(t *testing.T, path string) {
	t.Helper()
	log := path + "-wal"
	if err := errors.Join(os.Rename(log, log+".real"), unix.Mkfifo(log, 0o600)); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		writer, err := os.OpenFile(log, os.O_RDWR, 0) // unblocks the readers
		if err = errors.Join(err, os.Rename(log+".real", log), writer.Close()); err != nil {
			t.Error(err)
		}
	})
}

func TestAHungSyncBlocksNeitherRenewalNorRelease(t *testing.T) {
	path := file(t)
	store := opened(t, path, backends.Options{})
	b := lease.New(store, backends.Options{})
	t.Cleanup(func() { b.Close() })

	l := acquire(t, b, "k")
	if err := store.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}

	hangSyncs(t, path)
	if err := store.Sync(backendtest.Within(t, 100*time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("the sync returned %v, want a timeout", err)
	}

	ctx := backendtest.Within(t, 10*time.Second)
	if err := l.Renew(ctx, time.Minute); err != nil {
		t.Error(err)
	}
	if err := l.Release(ctx, backends.End{Outcome: backends.Failed}); err != nil {
		t.Error(err)
	}
}
