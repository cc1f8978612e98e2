package lease

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Expect implements core.Expecter.
func (b *backend) Expect(ctx context.Context, jobs []core.InstalledJob) error {
	type change struct {
		core.InstalledJob
		began time.Time // on the store's clock
	}

	byKey := map[string]*change{}
	for _, job := range jobs {
		if err := backends.CheckKey(job.Key); err != nil {
			return err
		}
		byKey[job.Key] = &change{InstalledJob: job}
	}

	bounded, cancel := context.WithTimeout(ctx, b.store.Timeouts.Request)
	defer cancel()

	err := b.legacy.RequireMigratedOrUsed(bounded)
	if err == nil {
		err = b.store.ChangeAll(ctx, slices.Sorted(maps.Keys(byKey)), func(d *state.Document, at state.Moment) error {
			c := byKey[d.Key]
			c.began = cmp.Or(c.began, at.Now)

			remembered := d.Remember(c.InstalledJob, c.began, at)
			if !d.Expect(c.InstalledJob, at) && !remembered {
				return storage.ErrUnchanged
			}
			return nil
		})
	}
	return b.store.Explain("record the schedules", err)
}

// SkippableStart implements core.Expecter.
func (b *backend) SkippableStart(ctx context.Context, job core.InstalledJob, tick time.Time) (twin *core.Twin, _ error) {
	if err := backends.CheckKey(job.Key); err != nil {
		return nil, err
	}

	err := b.store.Change(ctx, job.Key, "", func(d *state.Document, _ state.Moment) error {
		twin = d.SkippableStart(job, tick)
		return storage.ErrUnchanged
	})
	return twin, b.store.Explain("read the ticks", err)
}
