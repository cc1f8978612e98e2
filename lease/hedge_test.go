package lease

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// delays holds a connection's latency for each request and for the response to a write.
type delays struct{ request, response time.Duration }

type delayedStore struct {
	backends.Store
	delays
	closed atomic.Int32
}

func (s *delayedStore) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if !retry.Sleep(ctx, s.request) {
		return nil, time.Time{}, retry.Ended(ctx)
	}
	return s.Store.Load(ctx, names...)
}

func (s *delayedStore) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if !retry.Sleep(ctx, s.request) {
		return backends.Item{}, time.Time{}, retry.Ended(ctx)
	}

	item, now, err := s.Store.Swap(ctx, name, version, data)
	if !retry.Sleep(ctx, s.response) {
		return backends.Item{}, time.Time{}, retry.Ended(ctx)
	}
	return item, now, err
}

func (s *delayedStore) Close() error { s.closed.Add(1); return nil }

func TestHedgedRelease(t *testing.T) {
	const s, lost, leases = time.Second, time.Hour, 6

	for name, c := range map[string]struct {
		old, fresh delays
		otherStore bool
		takes      time.Duration
		opens      int32
	}{
		"healthy":                     {},
		"request lost":                {old: delays{request: lost}, fresh: delays{request: s}, takes: 3 * s, opens: 1},
		"response lost":               {old: delays{response: lost}, fresh: delays{request: s}, takes: 2 * s, opens: 1},
		"first attempt also succeeds": {old: delays{request: 4 * s}, fresh: delays{request: s}, takes: 3 * s, opens: 1},
		"slow store":                  {old: delays{request: 4 * s}, fresh: delays{request: 4 * s}, takes: 4 * s, opens: 1},
		"another store responds":      {old: delays{request: 4 * s}, fresh: delays{request: s}, otherStore: true, takes: 4 * s, opens: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			data := memory.New(nil)
			old, fresh := &delayedStore{Store: data}, &delayedStore{Store: data, delays: c.fresh}
			if c.otherStore {
				fresh.Store = memory.New(nil)
			}

			var opens atomic.Int32
			b := host(old)
			b.SetReopen(func() (backends.Store, error) { opens.Add(1); return fresh, nil })

			var all []core.Lease
			for i := range leases {
				r := Request([]string{"", "id"}[i%2])
				r.Key = fmt.Sprint("k", i)
				all = append(all, core.LeaseOf(Acquired(t, b, r)))
			}
			synctest.Wait()
			old.delays = c.old

			ctx, cancel := context.WithTimeout(t.Context(), 5*s)
			defer cancel()

			start := time.Now()
			var releases sync.WaitGroup
			for i, l := range all {
				releases.Go(func() {
					var err error
					if i < leases/2 {
						err = l.Release(ctx, Success)
					} else {
						_, err = l.Report(ctx, Success, 0)
					}
					if err != nil || time.Since(start) != c.takes {
						t.Errorf("%s, lease %d: %v after %v", name, i, err, time.Since(start))
					}
				})
			}
			releases.Wait()
			time.Sleep(10 * s)

			WantHistory(t, host(data), backends.Query{Outcomes: []backends.Outcome{backends.Succeeded}}, leases)
			if opens.Load() != c.opens || fresh.closed.Load() != c.opens {
				t.Errorf("%s: the store was reopened %d times, and closed %d times", name, opens.Load(), fresh.closed.Load())
			}
		})
	}
}

// The first release attempt is still running after the second has completed. If the first attempt
// retried its write, it would restore a key that has since been removed.
func TestASupersededReleaseAttemptDoesNotWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := memory.New(nil)
		old := &delayedStore{Store: data}
		b := host(old)
		b.SetReopen(func() (backends.Store, error) { return &delayedStore{Store: data}, nil })

		r := Request("id")
		l := core.LeaseOf(Acquired(t, b, r))
		synctest.Wait()
		old.request = 2 * hedgeDelay

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		if _, err := l.Report(ctx, Success, 0); err != nil {
			t.Fatal(err)
		}
		if err := data.Delete(ctx, storage.KeyName(r.Key)); err != nil {
			t.Fatal(err)
		}
		<-ctx.Done()

		WantHistory(t, host(data), backends.Query{}, 0)
	})
}
