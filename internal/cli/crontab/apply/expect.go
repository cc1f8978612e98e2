package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/ui"
)

// silentStores are the stores for which --apply has already waited a whole --backend-timeout.
type silentStores []config.Store

// expectJobs makes the first store of each installed job expect its schedule, and remember its move.
// A failure is not an error, because a host must be able to install its crontab during an outage.
func expectJobs(inv *invocation.Invocation, certain []certainJob, silent silentStores) {
	jobs := map[config.Store][]core.InstalledJob{}
	for _, j := range certain {
		jobs[j.stores[0]] = append(jobs[j.stores[0]], j.InstalledJob)
	}
	stores := slices.SortedFunc(maps.Keys(jobs), func(a, b config.Store) int { return strings.Compare(a.URL, b.URL) })

	errs := make([]error, len(stores))
	var all sync.WaitGroup
	for i, st := range stores {
		if slices.ContainsFunc(silent, st.Same) {
			errs[i] = fmt.Errorf("cannot record the schedules on %s: no response within %s", st.Shown(), ui.Duration(inv.Cfg.BackendTimeout))
		} else {
			all.Go(func() { errs[i] = expectIn(inv, st, jobs[st]) })
		}
	}
	all.Wait()

	for _, err := range errs {
		if err != nil {
			inv.UI.Announce("%v (the crontab is installed, but lockrun check will not know of new or moved jobs "+
				"until they run or you apply the file again)", err)
			inv.UI.Flush()
		}
	}
}

func expectIn(inv *invocation.Invocation, st config.Store, jobs []core.InstalledJob) error {
	cfg := *inv.Cfg
	cfg.ReadOnly = false

	store, err := inv.Open(&cfg, st)
	if err != nil {
		return fmt.Errorf("cannot record the schedules on %s: %w", st.Shown(), err)
	}
	defer store.Close()

	return store.Expect(context.Background(), jobs)
}
