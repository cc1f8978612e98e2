package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/ui"
)

// batch holds the jobs that have the same first store.
type batch struct {
	store config.Store
	jobs  []certainJob
}

func batchesOf(jobs []certainJob) []batch {
	byStore := map[config.Store]batch{}
	for _, j := range jobs {
		byStore[j.store] = batch{store: j.store, jobs: append(byStore[j.store].jobs, j)}
	}
	return slices.SortedFunc(maps.Values(byStore), func(a, b batch) int { return strings.Compare(a.store.URL, b.store.URL) })
}

func (b batch) installed() (all []core.InstalledJob) {
	for _, j := range b.jobs {
		all = append(all, j.InstalledJob)
	}
	return all
}

// expectJobs makes the first store of each installed job expect its schedule, and remember its move.
// A failure is not an error, because a host must be able to install its crontab during an outage.
func (a *application) expectJobs(jobs []certainJob) {
	batches := batchesOf(jobs)

	errs := make([]error, len(batches))
	var all sync.WaitGroup
	for i, b := range batches {
		all.Go(func() { errs[i] = a.expect(b) })
	}
	all.Wait()

	for _, err := range errs {
		if err != nil {
			a.inv.UI.Announce("%v (the crontab is installed, but lockrun check will not know of new or moved jobs "+
				"until they run or you apply the file again; a moved job with --attempts can start at both times, even if you apply the file again)", err)
			a.inv.UI.Flush()
		}
	}
}

func (a *application) expect(b batch) error {
	if slices.ContainsFunc(a.silent, b.store.Same) {
		return fmt.Errorf("cannot record the schedules on %s: no response within %s", b.store.Shown(), ui.Duration(a.inv.Cfg.BackendTimeout))
	}

	cfg := *a.inv.Cfg
	cfg.ReadOnly = false

	store, err := a.inv.Open(&cfg, b.store)
	if err != nil {
		return fmt.Errorf("cannot record the schedules on %s: %w", b.store.Shown(), err)
	}
	defer store.Close()

	return store.Expect(context.Background(), b.installed())
}
