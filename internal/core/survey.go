package core

import (
	"context"
	"iter"

	"github.com/lockrun/lockrun/backends"
)

// Surveyor scans a store of any size, in batches of keys. It does not write to the store.
//
// [backends.Options.Timeout] bounds each request, so ctx needs no deadline. An iterator stops after
// yielding an error.
type Surveyor interface {
	// Survey yields the selected keys in the order of s.Keys, or in byte order if s.Keys is nil.
	Survey(ctx context.Context, s backends.Selection) iter.Seq2[*backends.Entry, error]

	// Records yields the same records as [backends.Backend.History], newest first. It uses only the
	// Skipped and Outputs fields of s.
	Records(ctx context.Context, q backends.Query, s backends.Selection) iter.Seq2[backends.Record, error]
}
