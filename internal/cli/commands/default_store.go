package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

// checkDefaultStore stops pause and done from using the default store by omission if this host's
// crontabs run the selected jobs on other stores. The command would succeed, and the jobs would
// still run.
func checkDefaultStore(row *config.Command, inv *invocation.Invocation) error {
	if (row != pauseRow && row != doneRow) || !inv.Cfg.BackendOmitted {
		return nil
	}

	found := invocation.Within(inv.Cfg.BackendTimeout, func(context.Context) otherStore { return otherStoreInCrontabs(inv) })
	switch {
	case found.evidence == "":
		return nil
	case found.mayBeIntended || mayHaveRunLocally(inv):
		inv.UI.Warn("this command affects only the local store, but %s; to reach that job, also run the command with that line's store options", found.evidence)
		return nil
	}

	inv.UI.Err("nothing was changed: no store is selected, but %s; select that store with --backend", found.evidence)
	return invocation.ErrFailed
}

// otherStore is what the crontabs show about the stores of the selected jobs.
type otherStore struct {
	evidence string // names a line and its store

	// mayBeIntended means that the default store can matter nevertheless. A line obeys the pauses of
	// its fallback store, and a store has no record of the jobs that use a key as an additional key.
	mayBeIntended bool
}

// otherStoreInCrontabs returns no evidence if the command selects no line, or a line that may have
// the default store among its backends.
func otherStoreInCrontabs(inv *invocation.Invocation) (found otherStore) {
	lines, leftOut := installedLines(inv, crontab.LinesWithReboot)
	if errors.Is(errors.Join(leftOut...), errOwnCrontab) {
		return otherStore{}
	}

	isSelected := func(key string) bool {
		return slices.Contains(inv.Cfg.Keys, key) || (len(inv.Cfg.Keys) == 0 && strings.HasPrefix(key, inv.Cfg.Prefix))
	}

	var selectsJob, hasLocalFallback bool
	for _, l := range lines {
		if !slices.ContainsFunc(l.keys(), isSelected) {
			continue
		}

		stores, fallback := l.stores(inv.Env)
		if len(stores) == 0 || slices.ContainsFunc(stores, mayBeSQLite) {
			return otherStore{}
		}

		selectsJob = selectsJob || isSelected(l.Key)
		hasLocalFallback = hasLocalFallback || (fallback != nil && mayBeSQLite(*fallback))
		if found.evidence == "" {
			found.evidence = fmt.Sprintf("%s uses %s", l, stores[0].Shown())
		}
	}

	found.mayBeIntended = hasLocalFallback || !selectsJob
	return found
}

// keys returns the line's key and its additional keys, because pausing any of them blocks the job.
func (l cronLine) keys() []string {
	keys := append([]string{l.Key}, l.Flags["with"]...)
	for _, pair := range l.Flags["with-slot"] {
		keys = append(keys, pair[:max(strings.LastIndex(pair, "="), 0)])
	}
	return keys
}

// stores returns the backends that l uses under cron, or nil if they are unknown, and its fallback
// store if it may have one.
func (l cronLine) stores(callerEnv []string) (stores []config.Store, fallback *config.Store) {
	if !l.showsStores() {
		return nil, nil
	}

	if account, err := installed.AccountOf(l.User, callerEnv); err == nil {
		vars := l.cron.Variables(account, l.in, l.Variables(), callerEnv)
		if stores, fallback, err := config.StoresAndFallbackOf(l.Flags, vars.Env()); err == nil {
			return stores, fallback
		}
	}

	// Without the job's account or config files, the URLs in the line are still known.
	for _, value := range l.Flags["backend"] {
		stores = append(stores, config.Store{URL: value})
	}
	if l.Flags.Last("on-unavailable") == "fallback" || !l.Literal("on-unavailable") {
		fallback = &config.Store{URL: l.Flags.Last("fallback")}
	}
	return stores, fallback
}

// mayBeSQLite is also true for the default store and for an undefined name, which have no URL.
func mayBeSQLite(st config.Store) bool {
	u, err := backends.ParseURL(st.URL)
	return err != nil || u.Scheme == "sqlite"
}

// mayHaveRunLocally reports whether a job that the command selects has used the default store, or
// that store cannot be read.
func mayHaveRunLocally(inv *invocation.Invocation) bool {
	cfg := *inv.Cfg
	cfg.ReadOnly = true // a refusal must not create the store

	set := storeset.New(inv.Stores(&cfg).Main())
	defer set.Close()

	for e, err := range (storeset.Report{Set: set}).Survey(storeContext(inv), core.Selection{Keys: cfg.Keys, Prefix: cfg.Prefix}) {
		if err != nil || wasUsed(e) {
			return true
		}
	}
	return false
}
