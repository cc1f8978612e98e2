package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/lease"
)

// measureGrowth simulates a job a minute on three hosts, for two years. One run in a hundred fails.
func measureGrowth(b *bench) {
	const week = 7 * 24 * 60
	span, ticks := week, 2*365*24*60
	if b.sizes == quick {
		span, ticks = 100, 300
	}

	store := &simulatedStore{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	store.Store = memory.New(func() time.Time { return store.now })

	b.header("a job a minute on three hosts", "peak documents", "peak size", "requests per tick")
	b.row("first week", func(t tb) string { return store.simulate(t, span) })
	b.row("in between", func(t tb) string { return store.simulate(t, ticks-2*span) })
	b.row("last week of two years", func(t tb) string { return store.simulate(t, span) })
}

// simulatedStore is a memory store that has a simulated clock and counts requests.
type simulatedStore struct {
	*memory.Store
	now      time.Time
	requests atomic.Int64
}

// simulate runs the given number of ticks, and returns the cells of a row.
func (s *simulatedStore) simulate(t tb, ticks int) string {
	ctx, hosts := context.Background(), lease.New(s, backends.Options{})
	random := rand.New(rand.NewPCG(1, 0))
	mostDocuments, mostBytes := 0, 0
	s.requests.Store(0)

	for range ticks {
		s.now = s.now.Add(time.Minute)
		l, err := hosts.Acquire(ctx, s.request("web-1"))
		must(t, err)

		for _, rival := range []string{"web-2", "web-3"} {
			if _, err := hosts.Acquire(ctx, s.request(rival)); !backends.IsRefusal(err) {
				t.Fatalf("%s was not refused: %v", rival, err)
			}
		}

		documents, size := s.size(t)
		mostDocuments, mostBytes = max(mostDocuments, documents), max(mostBytes, size)

		end := backends.End{Outcome: backends.Succeeded, ExitCode: new(0), Tries: 1, Duration: time.Second}
		if random.IntN(100) == 0 {
			end.Outcome, end.ExitCode = backends.Failed, new(1)
		}
		must(t, l.Release(ctx, end))
	}

	perTick := float64(s.requests.Load()) / float64(ticks)
	return cells(fmt.Sprint(mostDocuments), fmt.Sprintf("%d KB", mostBytes/1000), fmt.Sprintf("%.2f", perTick))
}

func (s *simulatedStore) request(host string) backends.Request {
	return backends.Request{Key: "order-reconcile", Owner: backends.NewOwner(), Holder: host, Host: host, PID: 12345,
		TTL: time.Minute, Slots: 1, Last: true, RunID: s.now.Format(time.RFC3339), Schedule: "* * * * *", Zone: "UTC"}
}

func (s *simulatedStore) size(t tb) (documents, size int) {
	names, err := s.Store.List(context.Background(), "")
	must(t, err)
	items, _, err := s.Store.Load(context.Background(), names...)
	must(t, err)

	for _, it := range items {
		size += len(it.Name) + len(it.Data)
	}
	return len(items), size
}

func (s *simulatedStore) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	s.requests.Add(1)
	return s.Store.Load(ctx, names...)
}

func (s *simulatedStore) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	s.requests.Add(1)
	return s.Store.Swap(ctx, name, version, data)
}

func (s *simulatedStore) List(ctx context.Context, prefix string) ([]string, error) {
	s.requests.Add(1)
	return s.Store.List(ctx, prefix)
}

func (s *simulatedStore) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	s.requests.Add(1)
	return s.Store.ListFrom(ctx, prefix, after, limit)
}

func (s *simulatedStore) Delete(ctx context.Context, names ...string) error {
	s.requests.Add(1)
	return s.Store.Delete(ctx, names...)
}

func (s *simulatedStore) Remove(ctx context.Context, name, version string) error {
	s.requests.Add(1)
	return s.Store.Remove(ctx, name, version)
}
