package lock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lock"
)

func TestARivalCancelsTheFunctionWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := inMemory()
		client := testutil.Must(lock.Open(store.open, "memory://"))
		defer client.Close()

		err := client.Run(t.Context(), "k", func(ctx context.Context) error {
			testutil.Check(t, store.Delete(ctx, "k/k"))
			if !retry.Sleep(ctx, 150*time.Second) {
				t.Error("the function was cancelled although it had no rival")
			}

			testutil.Must(store.operator.Acquire(t.Context(), backends.Request{Key: "k", Owner: backends.NewOwner(), Slots: 1, TTL: time.Hour}))
			if retry.Sleep(ctx, 61*time.Second) {
				t.Error("the function was not cancelled within a minute")
			}
			return ctx.Err()
		}, lock.TTL(45*time.Minute))

		wantError(t, err, lock.ErrLost)
	})
}
