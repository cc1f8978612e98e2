// Package backdate lets a test write records with past timestamps to a real store.
package backdate

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Store wraps a store, and subtracts Behind from the times that Load and Swap report.
type Store struct {
	backends.Store
	Behind time.Duration
}

// Load implements backends.Store.
func (s Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := s.Store.Load(ctx, names...)
	return items, now.Add(-s.Behind), err
}

// Swap implements backends.Store.
func (s Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	item, now, err := s.Store.Swap(ctx, name, version, data)
	return item, now.Add(-s.Behind), err
}
