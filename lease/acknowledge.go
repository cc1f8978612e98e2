package lease

import (
	"context"

	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// AcknowledgeDuplicates implements core.Backend.
func (b *backend) AcknowledgeDuplicates(ctx context.Context, key, runID, operator, why string) error {
	err := b.store.Change(ctx, key, "", func(d *state.Document, _ state.Moment) error {
		if !d.AcknowledgeDuplicates(runID, operator, why) {
			return storage.ErrUnchanged
		}
		return nil
	})
	return b.store.Explain("acknowledge a duplicate", err)
}
