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
)

// of opens the stores of the hosts a, b and c as one.
func of(t *testing.T, stores map[string]backends.Store) backendtest.Opener {
	open := quorum.Of(func(u *backends.URL, _ backends.Options) (backends.Store, error) { return stores[u.Hosts[0]], nil })
	return backendtest.Driver[backends.Store](open).Opener(t, "mem+quorum://a,b,c")
}

// distant is a store whose answers take time, so that a simulated clock moves.
type distant struct{ *memory.Store }

func (s distant) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	time.Sleep(time.Millisecond)
	return s.Store.Load(ctx, names...)
}

// In real time, a busy machine would make Delete miss the slowest store.
func TestQuorum(t *testing.T) {
	backendtest.RunSimulated(t, func(t *testing.T) backendtest.Opener {
		stores := map[string]backends.Store{"a": distant{memory.New(nil)}, "b": distant{memory.New(nil)}, "c": distant{memory.New(nil)}}
		return of(t, stores)
	})
}

// ahead is a clock that is wrong by so much.
func ahead(d time.Duration) func() time.Time { return func() time.Time { return time.Now().Add(d) } }

// sick is a store that does not always answer, or too late.
type sick struct{ *memory.Store }

func (s sick) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	switch rand.N(6) {
	case 0:
		return nil, time.Time{}, errors.New("it is down")
	case 1:
		time.Sleep(rand.N(40 * time.Millisecond))
	}
	return s.Store.Load(ctx, names...)
}

// No two hosts ever have the lease, however wrong the clocks are and whichever stores answer.
func TestClocksDiffer(t *testing.T) {
	for name, offsets := range map[string][3]time.Duration{
		"one is mad": {0, 0, time.Hour}, "one is late": {-time.Hour, 0, 0}, "all differ": {0, 300 * time.Millisecond, 700 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores := map[string]backends.Store{}
			for i, host := range []string{"a", "b", "c"} {
				stores[host] = sick{memory.New(ahead(offsets[i]))}
			}
			backendtest.Contend(t, of(t, stores), backendtest.Fight{Hosts: 6, TTL: 400 * time.Millisecond, MayStarve: true})
		})
	}
}

func TestWrongURLs(t *testing.T) {
	open := quorum.Of(func(*backends.URL, backends.Options) (backends.Store, error) { return memory.New(nil), nil })
	backendtest.WrongURLs(t, open, map[string]string{"mem+quorum://a,b": "three different", "mem+quorum://a,b,a": "three different"})
}
