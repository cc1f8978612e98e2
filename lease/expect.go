package lease

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Expect implements core.Expecter.
func (b *backend) Expect(ctx context.Context, jobs []core.InstalledJob) error {
	var mu sync.Mutex
	began := map[string]time.Time{} // by key, on the store's clock

	err := b.changeJobs(ctx, jobs, func(d *state.Document, job core.InstalledJob, at state.Moment) bool {
		mu.Lock()
		first := cmp.Or(began[d.Key], at.Now)
		began[d.Key] = first
		mu.Unlock()

		remembered := d.Remember(job, first, at)
		return d.Expect(job, at) || remembered
	})
	return b.store.Explain("record the schedules", err)
}

// PreviewMoves implements core.Expecter.
func (b *backend) PreviewMoves(ctx context.Context, jobs []core.InstalledJob, now time.Time) (map[string]core.Move, error) {
	var mu sync.Mutex
	moves := map[string]core.Move{}

	err := b.changeJobs(ctx, jobs, func(d *state.Document, job core.InstalledJob, _ state.Moment) bool {
		if move := d.PreviewMove(job, now); move != nil {
			mu.Lock()
			defer mu.Unlock()
			moves[d.Key] = *move
		}
		return false
	})
	return moves, b.store.Explain("read the schedules", err)
}

// changeJobs applies change to the document of each job, and writes those for which it returns true.
// It calls change concurrently, and may call it again for the same job.
func (b *backend) changeJobs(ctx context.Context, jobs []core.InstalledJob, change func(*state.Document, core.InstalledJob, state.Moment) bool) error {
	byKey := map[string]core.InstalledJob{}
	for _, job := range jobs {
		if err := backends.CheckKey(job.Key); err != nil {
			return err
		}
		byKey[job.Key] = job
	}

	bounded, cancel := context.WithTimeout(ctx, b.store.Timeouts.Request)
	defer cancel()
	if err := b.legacy.RequireMigratedOrUsed(bounded); err != nil {
		return err
	}

	return b.store.ChangeAll(ctx, slices.Sorted(maps.Keys(byKey)), func(d *state.Document, at state.Moment) error {
		if !change(d, byKey[d.Key], at) {
			return storage.ErrUnchanged
		}
		return nil
	})
}
