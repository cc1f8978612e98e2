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

	evidence := invocation.Within(inv.Cfg.BackendTimeout, func(context.Context) string { return otherStoreInCrontabs(inv) })
	switch {
	case evidence == "":
		return nil
	case mayHaveRunLocally(inv):
		inv.UI.Warn("this command affects only the local store, but %s; to reach that job, select its store with --backend", evidence)
		return nil
	}

	inv.UI.Err("nothing was changed: no store is selected, but %s; select that store with --backend", evidence)
	return invocation.ErrFailed
}

// otherStoreInCrontabs names a crontab line and its store if no line that the command selects can
// be using the default store. Otherwise, or if the command selects no line, it returns "".
func otherStoreInCrontabs(inv *invocation.Invocation) (evidence string) {
	lines, leftOut := installedLines(inv, crontab.LinesWithReboot)
	if errors.Is(errors.Join(leftOut...), errOwnCrontab) {
		return ""
	}

	isSelected := func(key string) bool {
		return slices.Contains(inv.Cfg.Keys, key) || (len(inv.Cfg.Keys) == 0 && strings.HasPrefix(key, inv.Cfg.Prefix))
	}
	for _, l := range lines {
		if !slices.ContainsFunc(l.keys(), isSelected) {
			continue
		}

		stores := l.stores(inv.Env)
		if len(stores) == 0 || slices.ContainsFunc(stores, mayBeSQLite) {
			return ""
		}

		// An additional key is no evidence, because the default store has no record of its use.
		if evidence == "" && isSelected(l.Key) {
			evidence = fmt.Sprintf("%s uses %s", l, stores[0].Shown())
		}
	}
	return evidence
}

// keys returns the line's key and its additional keys, because pausing any of them blocks the job.
func (l cronLine) keys() []string {
	keys := append([]string{l.Key}, l.Flags["with"]...)
	for _, pair := range l.Flags["with-slot"] {
		keys = append(keys, pair[:max(strings.LastIndex(pair, "="), 0)])
	}
	return keys
}

// stores returns the stores whose pauses l obeys under cron, or nil if they are unknown.
func (l cronLine) stores(callerEnv []string) []config.Store {
	if !l.showsStores() {
		return nil
	}

	if account, err := installed.AccountOf(l.User, callerEnv); err == nil {
		vars := l.cron.Variables(account, l.in, l.Variables(), callerEnv)
		if stores, err := config.StoresAndFallbackOf(l.Flags, vars.Env()); err == nil {
			return stores
		}
	}

	// Without the job's account or config files, the URLs in the line are still known, but a fallback
	// store is not.
	if l.Flags["on-unavailable"] != nil {
		return nil
	}
	var stores []config.Store
	for _, value := range l.Flags["backend"] {
		stores = append(stores, config.Store{URL: value})
	}
	return stores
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
