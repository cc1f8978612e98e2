package lock_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lock"
)

func TestAGrantThatNeverArrivedDoesNotUseUpAPayment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := inMemory()

		var payments atomic.Int32
		var hosts sync.WaitGroup
		start := func(connection backends.Store) {
			hosts.Go(func() {
				open := func(*backends.URL, backends.Options) (backends.Store, error) { return connection, nil }
				client := testutil.Must(lock.Open(open, "memory://"))
				defer client.Close()

				pay := func(context.Context) error { payments.Add(1); return nil }
				err := client.Run(t.Context(), "k", pay, lock.RunID("1"), lock.Attempts(1), lock.Standby(2*time.Hour))
				if err != nil && !errors.As(err, new(*backends.DoneError)) {
					t.Error(err)
				}
			})
			synctest.Wait()
		}

		// The store applies the first host's grant, and loses it once two standbys have seen it.
		var written atomic.Bool
		failedOver := make(chan struct{})
		start(&hookstore.Store{Store: store, OnSwap: func(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
			item, now, err := store.Swap(ctx, name, version, data)
			if !written.Swap(true) {
				<-failedOver
				return backends.Item{}, now, errors.New("the connection was closed")
			}
			return item, now, err
		}})
		start(store)
		start(store)

		testutil.Check(t, store.Delete(t.Context(), "k/k"))
		synctest.Wait()
		close(failedOver)

		hosts.Wait()
		if n := payments.Load(); n != 1 {
			t.Errorf("the payment ran %d times, want once", n)
		}
	})
}
