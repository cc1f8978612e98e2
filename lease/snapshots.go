package lease

import (
	"context"
	"errors"
	"path"
	"slices"
	"strconv"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// This file gives package snapshot access to the store. Nothing here writes a key's document.

// Snapshot implements snapshot.Reader.
func (b *backend) Snapshot(ctx context.Context, key string, token int64) (*snapshot.Snapshot, error) {
	v, err := b.store.Timed().Load(ctx, storage.KeyName(key), storage.SnapshotName(key, token))
	if err != nil {
		return nil, b.store.Explain("read the output snapshot", err)
	}

	d, err := state.Decode(key, v.Items[0].Data)
	if err != nil {
		return nil, b.store.Explain("read the output snapshot", err)
	}

	s := snapshot.Decode(v.Items[1].Data)
	if s == nil || b.cleaner.SnapshotExpired(*s, d, b.store.Moment(v)) {
		return nil, nil
	}
	return s, nil
}

// SnapshotTokens implements snapshot.Reader.
func (b *backend) SnapshotTokens(ctx context.Context, key string) (tokens []int64, _ error) {
	names, err := b.store.Timed().AllPages(ctx, storage.Snapshots.Dir(key), "")
	if err != nil {
		return nil, b.store.Explain("list the output snapshots", err)
	}

	for _, name := range names {
		if token, err := strconv.ParseInt(path.Base(name), 10, 64); err == nil {
			tokens = append(tokens, token)
		}
	}

	slices.Sort(tokens)
	slices.Reverse(tokens)
	return tokens, nil
}

// maxSnapshotConflicts is how many times a snapshot write is retried after a conflict. A run can
// conflict with two of its own earlier writes: one whose response was lost, and one that is still
// in flight.
const maxSnapshotConflicts = 2

// SaveSnapshot implements snapshot.Store. Every write is conditional, so a delayed one cannot
// replace a newer snapshot.
func (b *backend) SaveSnapshot(ctx context.Context, s snapshot.Snapshot, version string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, b.store.Timeouts.Request)
	defer cancel()

	// Delay cancellation, because interrupting a write would break the connection that is needed to
	// release the lease.
	request, stop := storage.Lingering(ctx)
	defer stop()

	for conflicts := 0; ; conflicts++ {
		found, _, err := b.store.Raw.Swap(request, storage.SnapshotName(s.Key, s.Token), version, s.Encode())
		if err == nil {
			return found.Version, nil
		}
		if !errors.Is(err, backends.ErrConflict) || conflicts == maxSnapshotConflicts || ctx.Err() != nil {
			return version, b.store.Explain("store the output snapshot", err)
		}

		if stored := snapshot.Decode(found.Data); stored != nil && stored.Final {
			return version, nil
		}
		version = found.Version
	}
}

// TrimSnapshots implements snapshot.Store.
func (b *backend) TrimSnapshots(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, b.store.Timeouts.Request)
	defer cancel()

	ctx, stop := storage.Lingering(ctx) // cancelling a request immediately would break the connection
	defer stop()

	return b.store.Explain("delete old output snapshots", b.cleaner.TrimSnapshots(ctx, key))
}
