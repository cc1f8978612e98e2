package quorum_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/backends/quorum"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// openQuorum returns an Opener for a quorum of the stores named a, b and c.
func openQuorum(t *testing.T, stores map[string]backends.Store) backendtest.Opener {
	open := quorum.Of(func(u *backends.URL, _ backends.Options) (backends.Store, error) { return stores[u.Hosts[0]], nil })
	return backendtest.Driver[backends.Store](open).Opener(t, "mem+quorum://a,b,c")
}

// delayedStore returns a store that delays each Load so that the simulated clock advances.
func delayedStore() backends.Store {
	s := &hookstore.Store{Store: memory.New(nil), Before: func(_ context.Context, r hookstore.Request) error {
		if r.Op == hookstore.Load {
			time.Sleep(time.Millisecond)
		}
		return nil
	}}
	return s.WithOptional()
}

// The test uses simulated time, because on a busy machine Delete could miss the slowest store.
func TestQuorum(t *testing.T) {
	backendtest.RunSimulated(t, func(t *testing.T) backendtest.Opener {
		stores := map[string]backends.Store{"a": delayedStore(), "b": delayedStore(), "c": delayedStore()}
		return openQuorum(t, stores)
	})
}

// ahead returns a clock that is ahead by d.
func ahead(d time.Duration) func() time.Time { return func() time.Time { return time.Now().Add(d) } }

// flakyStore returns a store with the given clock that fails or delays Load at random.
func flakyStore(now func() time.Time) backends.Store {
	s := &hookstore.Store{Store: memory.New(now), Before: func(_ context.Context, r hookstore.Request) error {
		if r.Op != hookstore.Load {
			return nil
		}
		switch rand.N(6) {
		case 0:
			return errors.New("it is down")
		case 1:
			time.Sleep(rand.N(40 * time.Millisecond))
		}
		return nil
	}}
	return s.WithOptional()
}

// Two hosts never hold the lease concurrently, however wrong the clocks are and whichever stores
// respond.
func TestClocksDiffer(t *testing.T) {
	for name, offsets := range map[string][3]time.Duration{
		"one is far ahead": {0, 0, time.Hour}, "one is far behind": {-time.Hour, 0, 0}, "all differ": {0, 300 * time.Millisecond, 700 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores := map[string]backends.Store{}
			for i, host := range []string{"a", "b", "c"} {
				stores[host] = flakyStore(ahead(offsets[i]))
			}
			backendtest.Contend(t, openQuorum(t, stores), backendtest.Fight{Hosts: 6, TTL: 400 * time.Millisecond, MayStarve: true})
		})
	}
}

func TestADeadlineBetweenRoundsIsReported(t *testing.T) {
	open := quorum.Of(func(*backends.URL, backends.Options) (backends.Store, error) {
		return &hookstore.Store{Store: memory.New(nil), Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Swap {
				return errors.New("it is read-only")
			}
			return nil
		}}, nil
	})
	store := testutil.Must(open(testutil.Must(backends.ParseURL("mem+quorum://a,b,c")), backends.Options{}))
	defer store.Close()

	_, _, err := store.Swap(testutil.Overdue{Context: t.Context()}, "k/x", "", []byte("{}"))
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline's error", err)
	}
}

// alwaysChanged is a member whose watches return immediately, as they do after a Paxos promise.
type alwaysChanged struct{ backends.Store }

func (alwaysChanged) Watch(context.Context, string, string) error { return nil }

func TestWatchReportsADeadline(t *testing.T) {
	member := func() backends.Store { return alwaysChanged{memory.New(nil)} }
	store := openQuorum(t, map[string]backends.Store{"a": member(), "b": member(), "c": member()})()

	err := store.(backends.Watcher).Watch(testutil.Overdue{Context: t.Context()}, "k/x", "")
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline's error", err)
	}
}

func TestWrongURLs(t *testing.T) {
	open := quorum.Of(func(*backends.URL, backends.Options) (backends.Store, error) { return memory.New(nil), nil })
	backendtest.WrongURLs(t, open, map[string]string{"mem+quorum://a,b": "three different", "mem+quorum://a,b,a": "three different"})
}
