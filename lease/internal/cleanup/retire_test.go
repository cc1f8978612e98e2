package cleanup_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Concurrent writes of the minimum token would conflict, and Go's scheduler would pick the winner.
func TestPruneRaisesTheMinimumTokenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var writes atomic.Int32
		store := &hookstore.Store{Store: memory.New(time.Now), Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Swap && r.Names[0] == storage.PauseRulesName {
				writes.Add(1)
			}
			time.Sleep(time.Millisecond)
			return nil
		}}
		b := lease.New(store.WithOptional(), backends.Options{})

		const keys = 5
		for i := range keys {
			l, err := b.Acquire(t.Context(), backends.Request{Key: fmt.Sprint(i), Owner: backends.NewOwner(), Holder: "a", TTL: time.Minute, Slots: 1})
			testutil.Check(t, err)
			testutil.Check(t, l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))
		}
		time.Sleep(2 * time.Hour)

		pruned, err := core.Of(b).Prune(t.Context(), core.PruneOptions{Idle: time.Hour})
		if err != nil || pruned.Idle != keys || writes.Load() != 1 {
			t.Errorf("removed %d keys with %d writes of the minimum: %v", pruned.Idle, writes.Load(), err)
		}
	})
}
