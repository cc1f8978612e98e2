// Package survey reads stores for the reports. Feed finds what is new.
package survey

import (
	"context"
	"iter"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/snapshot"
)

// Source is a store as the reports see it.
type Source interface {
	backends.Surveyor
	snapshot.Reader
	Name() string
	Now(ctx context.Context) (time.Time, error)
	Close() error
}

// Collect returns the values of a sequence up to its error.
func Collect[T any](values iter.Seq2[T, error]) (all []T, _ error) {
	for v, err := range values {
		if err != nil {
			return all, err
		}
		all = append(all, v)
	}

	return all, nil
}

// ClocksApart is how far the times that two stores give to one event may differ.
const ClocksApart = 5 * time.Second
