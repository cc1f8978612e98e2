package lock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lock"
)

func TestUnlockLetsNoStandbyOverlapTheFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := inMemory()
		client := testutil.Must(lock.Open(store.open, "memory://"))
		defer client.Close()

		var running atomic.Bool
		ended := make(chan error, 2)
		run := func(fn func(context.Context) error) {
			ended <- client.Run(t.Context(), "k", fn, lock.TTL(45*time.Minute), lock.Grace(2*time.Minute),
				lock.Slots(2), lock.RunID("r"), lock.Standby(time.Hour))
		}

		go run(func(ctx context.Context) error {
			running.Store(true)
			defer running.Store(false)

			<-ctx.Done()
			time.Sleep(time.Minute)
			return nil
		})
		synctest.Wait()
		go run(func(context.Context) error {
			if running.Load() {
				t.Error("the standby overlaps the unlocked function")
			}
			return nil
		})
		synctest.Wait()

		began := time.Now()
		operator := storeset.New(storeset.Opened(storeset.Backend, core.Of(store.operator)))
		operator.Timeout = backends.DefaultTimeout
		unconfirmed, err := operator.Unlock(t.Context(), storeset.UnlockRequest{Key: "k", Reason: "the test"})
		if took := time.Since(began); err != nil || len(unconfirmed) > 0 || took < time.Minute || took > 70*time.Second {
			t.Errorf("unlock returned %v, %v after %s", unconfirmed, err, took)
		}

		wantError(t, errors.Join(<-ended, <-ended), lock.ErrLost)
		store.wantOutcome(t, backends.Succeeded)
	})
}
