package lease_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// versioned is a store that can return document versions without their data. It counts the key
// documents that are loaded in full.
type versioned struct {
	*memory.Store
	sent int
}

func (s *versioned) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	for _, name := range names {
		if storage.Keys.Has(name) {
			s.sent++
		}
	}
	return s.Store.Load(ctx, names...)
}

func (s *versioned) Versions(ctx context.Context, names ...string) (versions []string, now time.Time, err error) {
	items, now, err := s.Store.Load(ctx, names...)
	for _, it := range items {
		versions = append(versions, it.Version)
	}
	return versions, now, err
}

func TestAPollFetchesOnlyTheKeysThatHaveChanged(t *testing.T) {
	var ahead time.Duration
	s := &versioned{Store: memory.New(func() time.Time { return time.Now().Add(ahead) })}
	host, reader := lease.New(s.Store, backends.Options{}), core.Of(lease.New(s, backends.Options{}))

	request := func(n int) backends.Request {
		r := Request("")
		r.Key = fmt.Sprint("job", n)
		return r
	}
	for n := range 20 {
		Ran(t, host, request(n), Success)
	}

	feed := survey.Feed{First: survey.Everything}
	poll := func(want string) {
		t.Helper()

		keys, held, news := 0, 0, 0
		s.sent = 0
		testutil.Check(t, feed.Poll(t.Context(), reader, func(e *core.Entry, fresh []survey.News) {
			keys++
			news += len(fresh)
			if e.States[0].State == backends.Held {
				held++
			}
		}))

		if got := fmt.Sprintf("%d keys, %d fetched, %d held, %d records", keys, s.sent, held, news); got != want {
			t.Errorf("%s; want %s", got, want)
		}
	}

	poll("20 keys, 20 fetched, 0 held, 20 records")
	poll("20 keys, 0 fetched, 0 held, 0 records")

	Ran(t, host, request(3), Success)
	Ran(t, host, request(20), Success)
	Acquired(t, host, request(7))
	poll("21 keys, 3 fetched, 1 held, 2 records")

	ahead = 2 * time.Minute // the lease expires, although its document is unchanged
	poll("21 keys, 0 fetched, 0 held, 1 records")
}
