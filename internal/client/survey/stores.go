// Package survey reads keys and run records from stores for lockrun's reports. [Feed] polls for new
// records.
package survey

import (
	"context"
	"iter"
	"time"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
)

// Source is the read-only view of a store that reports use.
type Source interface {
	core.Surveyor
	snapshot.Reader
	Name() string
	Now(ctx context.Context) (time.Time, error)
	Absence() error // see core.Backend
	Close() error
}

// Collect gathers the values of a sequence into a slice, stopping at the first error.
func Collect[T any](values iter.Seq2[T, error]) (all []T, _ error) {
	for v, err := range values {
		if err != nil {
			return all, err
		}
		all = append(all, v)
	}

	return all, nil
}

// ClocksApart is the maximum expected difference between two stores' timestamps for the same event.
const ClocksApart = 5 * time.Second
