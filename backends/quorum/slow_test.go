package quorum_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// slow is a store that receives requests after a delay. A request that is cancelled during the
// delay is lost.
type slow struct {
	*memory.Store
	delay atomic.Int64
}

func (s *slow) lag(d time.Duration) { s.delay.Store(int64(d)) }

func (s *slow) arrives(ctx context.Context) bool {
	return retry.Sleep(ctx, time.Millisecond+time.Duration(s.delay.Load()))
}

func (s *slow) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if !s.arrives(ctx) {
		return nil, time.Time{}, ctx.Err()
	}
	return s.Store.Load(ctx, names...)
}

func (s *slow) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if !s.arrives(ctx) {
		return backends.Item{}, time.Time{}, ctx.Err()
	}
	return s.Store.Swap(ctx, name, version, data)
}

func (s *slow) Delete(ctx context.Context, names ...string) error {
	if !s.arrives(ctx) {
		return ctx.Err()
	}
	return s.Store.Delete(ctx, names...)
}

// trio returns three stores and an Opener for their quorum. The clock of b is ahead by skew.
func trio(t *testing.T, skew time.Duration) (a, b, c *slow, open backendtest.Opener) {
	a, b, c = &slow{Store: memory.New(nil)}, &slow{Store: memory.New(ahead(skew))}, &slow{Store: memory.New(nil)}
	return a, b, c, openQuorum(t, map[string]backends.Store{"a": a, "b": b, "c": c})
}

func TestWrongClockWithASlowStore(t *testing.T) {
	for _, skew := range []time.Duration{2 * time.Hour, -time.Minute, 3 * 365 * 24 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			_, _, c, open := trio(t, skew)

			c.lag(100 * time.Millisecond)
			_, now, err := open().Load(t.Context(), "k/k")
			if off := time.Until(now); err != nil || off.Abs() > time.Second {
				t.Errorf("the time is off by %v: %v", off, err)
			}
			backendtest.Findings(t, open(), "^advice clocks: .* ahead of")

			c.lag(time.Hour)
			backendtest.Refuses(t, open(), backendtest.Temporary, "2 of 3 servers responded, and their clocks differ.*NTP")
		})
	}
}

// Store c lags when the lease is acquired, b then loses the lease's document, and a is slow when a
// rival requests the lease.
func TestDataLossWithASlowStore(t *testing.T) {
	for name, scenario := range map[string]struct {
		usedBefore bool
		lagC, lagA time.Duration
	}{
		"c catches up":    {lagC: 100 * time.Millisecond, lagA: time.Hour},
		"a is waited for": {usedBefore: true, lagC: time.Hour, lagA: 100 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, b, c, open := trio(t, 0)
			if scenario.usedBefore {
				backendtest.Release(t, backendtest.Acquire(t, open(), "k"))
			}

			c.lag(scenario.lagC)
			backendtest.Acquire(t, open(), "k")
			time.Sleep(time.Second)

			_ = b.Delete(t.Context(), "k/k")
			c.lag(0)
			a.lag(scenario.lagA)

			if err := backendtest.Try(t.Context(), open(), "k"); !errors.As(err, new(*backends.HeldError)) {
				t.Errorf("%s: the rival got %v", name, err)
			}
		})
	}
}

func TestSlowStoreGetsTheLastChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, c, open := trio(t, 0)
		c.lag(100 * time.Millisecond)

		q := open()
		_, _, err1 := q.Swap(t.Context(), "x/deleted", "", nil)
		_, _, err2 := q.Swap(t.Context(), "x/kept", "", nil)
		if err := errors.Join(err1, err2, q.Delete(t.Context(), "x/deleted"), q.Close()); err != nil {
			t.Fatal(err)
		}

		if names, _ := c.List(t.Context(), "x/"); len(names) != 1 || names[0] != "x/kept" {
			t.Errorf("the slow store has %q", names)
		}
	})
}
