package lease

import (
	"context"

	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// FirstToWarn implements full.Backend. A conditional write selects the one run that warns. Checking the history would
// be racy, because concurrently refused runs may not see each other's refusals yet.
func (b *backend) FirstToWarn(ctx context.Context, key, subject, owner string) (first bool, _ error) {
	err := b.store.Change(ctx, key, "", func(d *state.Document, _ state.Moment) error {
		warner := d.WarnerOf(subject)
		first = warner == "" || warner == owner

		if warner != "" || d.Gone() {
			return storage.ErrUnchanged
		}
		d.NoteWarning(subject, owner)
		return nil
	})
	return first, b.store.Explain("record a warning", err)
}
