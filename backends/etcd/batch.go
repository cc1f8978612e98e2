package etcd

import (
	"context"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// swapsPerRequest keeps a transaction within etcd's default limits of 128 operations and 1.5 MB.
const swapsPerRequest = 32

// SwapAll writes each document whose version is still that of its item, as nested transactions. It
// does not report which writes took effect.
func (s *Store) SwapAll(ctx context.Context, items []backends.Item) error {
	swaps := make([]object, len(items))
	for i, it := range items {
		key := []byte(s.prefix + it.Name)
		_, value := documents.Stamp(it.Data)

		put := object{"request_put": object{"key": key, "value": value}}
		swaps[i] = object{"request_txn": object{"compare": hasVersion(key, it.Version), "success": []object{put}}}
	}

	requests := slices.Collect(slices.Chunk(swaps, swapsPerRequest))
	return parallel.Each(len(requests), func(i int) error {
		_, _, err := s.ask(ctx, "txn", object{"success": requests[i]})
		return err
	})
}
