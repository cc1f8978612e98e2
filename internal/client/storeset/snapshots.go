package storeset

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/internal/core/snapshot"
)

// Snapshots of a running job's output are saved only in the main store, because each snapshot is
// identified by a fencing token from that store.

// Snapshot implements snapshot.Reader.
func (r Report) Snapshot(ctx context.Context, key string, token int64) (*snapshot.Snapshot, error) {
	b, err := r.Main().Open()
	if err != nil {
		return nil, err
	}
	return b.Snapshot(ctx, key, token)
}

// SnapshotTokens implements snapshot.Reader.
func (r Report) SnapshotTokens(ctx context.Context, key string) ([]int64, error) {
	b, err := r.Main().Open()
	if err != nil {
		return nil, err
	}
	return b.SnapshotTokens(ctx, key)
}

func (*fallback) Snapshot(context.Context, string, int64) (*snapshot.Snapshot, error) {
	return nil, nil
}
func (*fallback) SnapshotTokens(context.Context, string) ([]int64, error) { return nil, nil }
func (*fallback) TrimSnapshots(context.Context, string) error             { return nil }

func (*fallback) SaveSnapshot(context.Context, snapshot.Snapshot, string) (string, error) {
	return "", errors.ErrUnsupported
}
