package lease

import (
	"context"

	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// FirstToWarn implements core.Backend. It reports whether owner is the first run to warn about
// subject, so that only one run prints the warning.
//
// Each run tries to record its name in the key's document with a conditional write, and only one
// succeeds. The history cannot show which run was first, because runs that are refused concurrently
// may not see each other's records yet.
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
