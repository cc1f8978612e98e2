package storage_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

func TestADeadlineBetweenConflictsIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, contended := memory.New(nil), false
		b := host(&hookstore.Store{Store: store, OnSwap: func(_ context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
			ctx := t.Context()
			if contended { // another writer changes the version first
				items, _, err := store.Load(ctx, name)
				testutil.Check(t, err)
				_, _, err = store.Swap(ctx, name, items[0].Version, items[0].Data)
				testutil.Check(t, err)
			}
			return store.Swap(ctx, name, version, data)
		}})

		l := testutil.Must(b.Acquire(t.Context(), Request("x")))
		contended = true
		ctx := testutil.Overdue{Context: t.Context()}

		if err := l.Renew(ctx, time.Minute); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a renewal that wrote nothing returned %v", err)
		}
		if err := l.Release(ctx, backends.End{Outcome: backends.Succeeded}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a release that wrote nothing returned %v", err)
		}
	})
}
