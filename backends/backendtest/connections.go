package backendtest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/notification"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/reopen"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

// connections is the connection limit of the stores that a Driver opens. Package lock uses the same
// limit.
const connections = 10

// SparesConnections checks that a store copes with a server that limits its connections. The store
// must connect through the proxy p.
func SparesConnections(t *testing.T, p *testserver.Proxy, open Opener) {
	t.Run("a heartbeat needs no new connection", func(t *testing.T) { testFullServer(t, p, opened(t, open)) })
	t.Run("a renewal follows a hanging snapshot", func(t *testing.T) { testHangingSnapshot(t, p, opened(t, open)) })
	t.Run("a crowd shares a few connections", func(t *testing.T) { testCrowd(t, p, opened(t, open)) })
	t.Run("a release bypasses dead connections", func(t *testing.T) { testDeadConnections(t, p, open) })
}

// testDeadConnections fills the store's connection pool, and silently drops all its connections
// before the release.
func testDeadConnections(t *testing.T, p *testserver.Proxy, open Opener) {
	s := open()
	b := reopen.Enable(lease.New(s, backends.Options{}), func() (backends.Store, error) { return open(), nil })
	defer b.Close()
	defer p.HangUp()

	l := core.LeaseOf(granted(t, b, Request("dropped")))
	_ = parallel.Each(connections, func(int) error { _, _, err := s.Load(t.Context(), "k/dropped"); return err })
	p.DropExisting()

	if _, err := l.Report(Within(t, waitLimit), backends.End{Outcome: backends.Succeeded}, 0); err != nil {
		t.Fatal(err)
	}
	Release(t, Acquire(t, opened(t, open), "dropped"))
}

// testFullServer renews a lease concurrently with watches and reads, while the server refuses new
// connections. The watches are so short that some end in the middle of a request.
func testFullServer(t *testing.T, p *testserver.Proxy, s backends.Store) {
	l := Acquire(t, s, "full")
	p.TurnAway()
	p.Delay(time.Millisecond)
	defer p.Heal()

	ctx, cancel := context.WithCancel(t.Context())
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()

	background.Go(func() {
		for limit := time.Millisecond; ctx.Err() == nil; limit *= 4 {
			watch(ctx, s, "c/full/1", min(limit, time.Minute))
			_, _, _ = s.Load(t.Context(), "c/full/1")
		}
	})

	for i := range 12 {
		time.Sleep(time.Duration(i) * time.Millisecond)
		if err := l.Renew(limiter.ForRenewal(Within(t, waitLimit)), time.Hour); err != nil {
			t.Fatalf("renewal %d: %v", i, err)
		}
	}
}

// testCrowd checks that many concurrent writes and watches stay within the connection limit.
func testCrowd(t *testing.T, p *testserver.Proxy, s backends.Store) {
	p.Delay(time.Millisecond)
	defer p.Heal()
	before := p.Accepted()

	ctx, cancel := context.WithCancel(t.Context())
	var writers, watchers sync.WaitGroup
	for i := range 3 * connections {
		watchers.Go(func() { watch(ctx, s, fmt.Sprint("c/crowd/", i), waitLimit) })
		writers.Go(func() {
			if _, _, err := s.Swap(Within(t, waitLimit), fmt.Sprint("o/crowd/", i), "", []byte("data")); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()

	if n := p.Accepted() - before; n > connections {
		t.Errorf("it made %d connections", n)
	}

	cancel()
	watchers.Wait()
}

// watch waits up to limit for a document to be created. It does nothing unless s is a Watcher.
func watch(ctx context.Context, s backends.Store, name string, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	if w, ok := s.(backends.Watcher); ok {
		_ = w.Watch(ctx, name, "")
	}
}

// NoticeSuffices checks that watcher, a [backends.Notifier] that connects through p, receives a
// changed document from the notification alone, without a Load. requests is the number of requests
// that watcher has sent by the time it is listening, and load is text that identifies a Load
// request.
func NoticeSuffices(t *testing.T, p *testserver.Proxy, watcher, writer backends.Store, requests int, load string) {
	old := put(t, writer, "k/noticed", "", "old")

	var next backends.Item
	var watching sync.WaitGroup
	watching.Go(func() { next, _ = watcher.(backends.Notifier).Next(Within(t, waitLimit), old.Name, old.Version) })
	Await(t, "the watch", func() bool { return p.Requests() >= requests })

	loaded := p.LoseRequest(load, testserver.CloseIt)
	is, _, err := writer.Swap(notification.Awaited(t.Context()), old.Name, old.Version, []byte("new"))
	watching.Wait()

	if err != nil || !same(next, is) || loaded() {
		t.Errorf("Next = %q, want %q, %v; it was loaded: %v", next, is, err, loaded())
	}
}
