package limiter_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/limiter"
)

func TestARenewalOvertakesQueuedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := &limiter.Turns{Limit: 1}
		var order []string
		var all sync.WaitGroup

		for _, name := range []string{"first", "second", "impatient", "third", "renewal"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			if name == "renewal" {
				ctx = limiter.ForRenewal(ctx)
			}

			all.Go(func() {
				_ = turns.Do(ctx, func() error {
					order = append(order, name)
					time.Sleep(time.Second)
					return nil
				})
			})
			synctest.Wait()

			if name == "impatient" {
				cancel()
			}
		}
		all.Wait()

		if want := []string{"first", "renewal", "second", "third"}; !slices.Equal(order, want) {
			t.Errorf("the order was %v, want %v", order, want)
		}
	})
}

func TestHungRequestsDoNotBlockRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := &limiter.Turns{Limit: 10}
		for range 100 {
			go turns.Do(t.Context(), func() error { <-t.Context().Done(); return nil })
		}
		synctest.Wait()

		ctx, cancel := context.WithTimeout(limiter.ForRenewal(t.Context()), time.Second)
		defer cancel()
		if err := turns.Do(ctx, func() error { return nil }); err != nil {
			t.Error(err)
		}
	})
}

func TestTurnsAdaptsToTheConnectionLimit(t *testing.T) {
	errFull := errors.New("full")

	for connections, want := range map[int32]error{3: nil, 1: nil, 0: errFull} {
		synctest.Test(t, func(t *testing.T) {
			turns := &limiter.Turns{Limit: 10, Unconnected: func(err error) bool { return err == errFull }}
			var used atomic.Int32
			send := func() error {
				full := used.Add(1) > connections
				if full {
					used.Add(-1)
					time.Sleep(time.Millisecond)
					return errFull
				}

				time.Sleep(10 * time.Millisecond)
				used.Add(-1)
				return nil
			}

			var all sync.WaitGroup
			for range 100 {
				all.Go(func() {
					if err := turns.Do(t.Context(), send); err != want {
						t.Errorf("with %d connections: %v", connections, err)
					}
				})
			}
			all.Wait()
		})
	}
}
