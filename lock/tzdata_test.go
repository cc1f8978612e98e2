package lock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lock"
)

func TestATickOfDifferentTzdataIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const midnight = "CRON_TZ=UTC 0 0 * * *"

		store := inMemory()
		client := testutil.Must(lock.Open(store.open, "memory://"))
		defer client.Close()

		other := testutil.Must(store.operator.Acquire(t.Context(), backends.Request{Key: "k", Owner: backends.NewOwner(), Slots: 1, TTL: time.Minute,
			Schedule: midnight, Zone: "UTC", RunID: time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)}))
		testutil.Check(t, other.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))

		err := client.Run(t.Context(), "k", func(context.Context) error { return nil }, lock.Schedule(midnight))
		wantError(t, err, lock.ErrDone)
	})
}
