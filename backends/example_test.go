package backends_test

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lock"
)

// mapStore keeps documents in a map. A real store keeps them on a server, and returns the server's
// time instead of time.Now.
type mapStore struct {
	mu     sync.Mutex
	items  map[string]backends.Item
	writes int // counts across all names, so that no version is reused after Delete
}

func newMapStore() *mapStore { return &mapStore{items: map[string]backends.Item{}} }

func (s *mapStore) Name() string { return "map://" }
func (s *mapStore) Close() error { return nil }

func (s *mapStore) Load(_ context.Context, names ...string) ([]backends.Item, time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var items []backends.Item
	for _, name := range names {
		item := s.items[name]
		item.Name = name // a missing document has a name, but no version
		items = append(items, item)
	}
	return items, time.Now(), nil
}

// Swap must compare and write atomically, because mutual exclusion depends on it.
func (s *mapStore) Swap(_ context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	item := s.items[name]
	item.Name = name
	if item.Version != version {
		return item, time.Now(), backends.ErrConflict
	}

	s.writes++
	item.Version, item.Data = strconv.Itoa(s.writes), data
	s.items[name] = item
	return item, time.Now(), nil
}

func (s *mapStore) List(_ context.Context, prefix string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var names []string
	for name := range s.items {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return names, nil
}

func (s *mapStore) Delete(_ context.Context, names ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, name := range names {
		delete(s.items, name)
	}
	return nil
}

// testMapStore runs the conformance suite. In your own package, name it TestStore.
func testMapStore(t *testing.T) {
	backendtest.RunStore(t, func(*testing.T) backendtest.Opener {
		store := newMapStore() // each test starts with an empty store

		// A real store returns a new connection to the same data, as another host would.
		return func() backends.Store { return store }
	})
}

// This example implements a store, tests it with package backendtest, and uses it through packages
// lock and lease.
func ExampleStore() {
	ctx := context.Background()
	store := newMapStore()

	// Package lock acquires, renews and releases the lease around a function.
	open := func(*backends.URL, backends.Options) (backends.Store, error) { return store, nil }
	client, err := lock.Open(open, "map://")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = client.Run(ctx, "backup", func(context.Context) error {
		fmt.Println("running the backup")
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	// Package lease provides the individual operations, such as reading the history.
	backend := lease.New(store, backends.Options{})
	defer backend.Close()

	records, err := backend.History(ctx, backends.Query{Key: "backup"})
	if err != nil {
		log.Fatal(err)
	}
	for _, record := range records {
		fmt.Println(record.Key, record.Outcome)
	}

	// Output:
	// running the backup
	// backup succeeded
}
