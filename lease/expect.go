package lease

import (
	"context"
	"maps"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Expect implements core.Expecter.
func (b *backend) Expect(ctx context.Context, jobs []core.InstalledJob) error {
	byKey := map[string]core.InstalledJob{}
	for _, job := range jobs {
		if err := backends.CheckKey(job.Key); err != nil {
			return err
		}
		byKey[job.Key] = job
	}

	bounded, cancel := context.WithTimeout(ctx, b.store.Timeouts.Request)
	defer cancel()

	err := b.legacy.RequireMigratedOrUsed(bounded)
	if err == nil {
		err = b.store.ChangeAll(ctx, slices.Sorted(maps.Keys(byKey)), func(d *state.Document, at state.Moment) error {
			if !d.Expect(byKey[d.Key], at) {
				return storage.ErrUnchanged
			}
			return nil
		})
	}
	return b.store.Explain("record the schedules", err)
}
