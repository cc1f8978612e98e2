package lock_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lock"
)

// The store is wrapped, as by a program that measures its requests.
func TestSuccessSurvivesAStalledFailover(t *testing.T) {
	servers := testserver.ReplicateRedis(t, testserver.StartRedis)
	proxy := testserver.StartProxy(t, servers.Primary)

	var writes atomic.Int32
	wrapped := func(u *backends.URL, o backends.Options) (backends.Store, error) {
		s, err := redis.Open(u, o)
		return &hookstore.Store{Store: s, Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Swap {
				writes.Add(1)
			}
			return nil
		}}, err
	}
	client, err := lock.Open(wrapped, strings.Replace(servers.URL, servers.Primary, proxy.Addr(), 1))
	testutil.Check(t, err)
	defer client.Close()

	var stalled atomic.Bool
	stall := func(context.Context) error {
		servers.Stall()
		writes.Store(0)
		stalled.Store(true)
		return nil
	}
	result := make(chan error, 1)
	go func() { result <- client.Run(t.Context(), "k", stall, lock.RunID("1"), lock.TTL(time.Hour)) }()

	testutil.Await(t, "Run retries or returns", func() bool { return len(result) > 0 || (stalled.Load() && writes.Load() > 2) })
	servers.Promote()
	proxy.Redirect(servers.Replica)
	proxy.HangUp()
	testutil.Check(t, <-result)

	if err := client.Run(t.Context(), "k", nothing, lock.RunID("1")); !errors.As(err, new(*backends.DoneError)) {
		t.Errorf("the new master lacks the success: a later run got %v", err)
	}
}
