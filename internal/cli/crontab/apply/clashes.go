package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// clash is a key that is new to the crontab, but exists in the store with a different description.
type clash struct {
	crontab.Change
	other string
}

func (k clash) String() string {
	return fmt.Sprintf("the store already has the key %q with the description %q; if that is a different job, only one of the two would run, "+
		"so give this crontab its own --prefix NAME/; that changes all of its keys, so if it is installed, first read docs/crontab.md#if-a-key-changes", k.Key, k.other)
}

// checkNewKeys refuses to give a previously unlocked job a key that belongs to another job in the
// store. The job then keeps running from the installed crontab.
//
// Any other clash is only a warning. The store keeps a job's old description until the job's next
// run, so a new host can find a clash after an edit, and refusing would leave that host without the
// job. If the destination is unknown, the key may belong to a file that was not compared.
func (a *application) checkNewKeys(changes []crontab.Change) {
	clashes := a.takenKeys(changes)

	severity := crontab.Warning
	if !a.onlyPrints() && slices.ContainsFunc(clashes, func(k clash) bool { return k.Adopted }) {
		severity = crontab.Risk
	}

	for _, k := range clashes {
		a.gate.add(objection{Finding: crontab.Finding{Text: k.String(), Severity: severity}, remedy: "if the existing key belongs to the same job"})
	}
}

// takenKeys queries the stores for clashes. An unreachable store is not an error, because a host
// must be able to install its crontab during an outage.
func (a *application) takenKeys(changes []crontab.Change) (clashes []clash) {
	newKeys := map[config.Store]map[string]crontab.Change{} // by store and key
	for _, change := range changes {
		if !change.NewKey || change.About == "" || change.Store == nil || change.Store.IsUndefined() {
			continue
		}
		if newKeys[*change.Store] == nil {
			newKeys[*change.Store] = map[string]crontab.Change{}
		}
		newKeys[*change.Store][change.Key] = change
	}

	for st, wanted := range newKeys {
		keys, began := slices.Sorted(maps.Keys(wanted)), time.Now()

		known := a.entriesIn(st, keys)
		if known == nil && time.Since(began) >= a.inv.Cfg.BackendTimeout {
			a.silent = append(a.silent, st)
		}
		if known == nil {
			a.gate.add(a.notice("cannot query %s to check whether other jobs already use the new keys; see %s",
				st.Shown(), terminal.AdviserOf([]string{cmp.Or(st.Name, st.URL)}).Unvalidated().Doctor()))
		}

		for _, key := range keys {
			if known[key] == nil {
				continue
			}

			// Only a run's description counts, because an edit does not update an expectation's.
			known[key].Expected = nil
			if other := health.Evaluate(known[key]).About; other != "" && !wanted[key].IsDescribedAs(other) {
				clashes = append(clashes, clash{Change: wanted[key], other: other})
			}
		}
	}
	return clashes
}

// entriesIn returns the entries that st has for keys, or nil if the store fails.
func (a *application) entriesIn(st config.Store, keys []string) map[string]*core.Entry {
	if slices.ContainsFunc(a.silent, st.Same) {
		return nil
	}

	return invocation.Within(a.inv.Cfg.BackendTimeout, func(ctx context.Context) map[string]*core.Entry {
		store, err := a.inv.Open(a.inv.Cfg, st.WithPassword())
		if err != nil {
			return nil
		}

		set := storeset.New(storeset.Opened(storeset.Backend, store))
		defer set.Close()

		entries := map[string]*core.Entry{}
		for e, err := range (storeset.Report{Set: set}).Survey(ctx, core.Selection{Keys: keys}) {
			if err != nil {
				return nil
			}
			entries[e.Key] = e
		}
		return entries
	})
}
