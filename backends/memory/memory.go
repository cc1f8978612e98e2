// Package memory implements an in-memory store. It is the smallest implementation of
// [backends.Store], and the best starting point for writing a new one. It is intended only for
// tests, because it provides mutual exclusion only within one process.
package memory

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Store is an in-memory [backends.Store]. Several backends can share a Store to simulate several
// hosts.
type Store struct {
	now     func() time.Time
	mu      sync.Mutex
	changes int
	items   map[string]backends.Item
	changed chan struct{} // closed at the next change
}

// New returns an empty store that uses now as its clock, or time.Now if now is nil.
func New(now func() time.Time) *Store {
	if now == nil {
		now = time.Now
	}
	return &Store{now: now, items: map[string]backends.Item{}, changed: make(chan struct{})}
}

// Open returns a new, empty store and ignores its arguments. It lets a program's tests run without
// a server:
//
//	client, err := lock.Open(memory.Open, "memory://")
func Open(*backends.URL, backends.Options) (backends.Store, error) { return New(nil), nil }

// Name implements [backends.Store].
func (s *Store) Name() string { return "memory:" }

// Close does nothing, so the documents remain available to other users of s.
func (s *Store) Close() error { return nil }

// Load implements [backends.Store].
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	items := make([]backends.Item, len(names))
	for i, name := range names {
		items[i] = s.items[name]
		items[i].Name = name
	}
	return items, s.now(), ctx.Err()
}

// Swap implements [backends.Store]. Versions come from a store-wide counter, so they never repeat.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	is := s.items[name]
	is.Name = name
	switch {
	case ctx.Err() != nil:
		return is, s.now(), ctx.Err()
	case is.Version != version:
		return is, s.now(), backends.ErrConflict
	}
	s.change()
	is.Version, is.Data = strconv.Itoa(s.changes), data
	s.items[name] = is
	return is, s.now(), nil
}

// change advances the version counter and wakes the watchers. The caller must hold mu.
func (s *Store) change() {
	s.changes++
	close(s.changed)
	s.changed = make(chan struct{})
}

// List implements [backends.Store].
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.items {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return names, ctx.Err()
}

// Delete implements [backends.Store].
func (s *Store) Delete(ctx context.Context, names ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		delete(s.items, name)
	}
	s.change()
	return ctx.Err()
}

// Watch implements [backends.Watcher].
func (s *Store) Watch(ctx context.Context, name, version string) error {
	for {
		s.mu.Lock()
		is, changed := s.items[name], s.changed
		s.mu.Unlock()
		if is.Version != version {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ListFrom implements [backends.Pager].
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	names, err := s.List(ctx, prefix)

	names = slices.DeleteFunc(names, func(name string) bool { return name <= after })
	slices.Sort(names)
	return names[:min(len(names), limit)], err
}

// Remove implements [backends.Remover].
func (s *Store) Remove(ctx context.Context, name, version string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	is, found := s.items[name]
	switch {
	case ctx.Err() != nil || !found:
		return ctx.Err()
	case is.Version != version:
		return backends.ErrConflict
	}

	delete(s.items, name)
	s.change()
	return nil
}
