package commands

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
)

var errOtherStore = errors.New("uses a different store")

// checkStoreOf returns an error if l might use the wrong store when it runs with vars. On a store
// other than the one used under cron, a tick that has succeeded would run again, without the shared
// lock. On a store other than the requested one, a command suggested for staging could run the
// production job.
func checkStoreOf(inv *invocation.Invocation, l cronLine, vars installed.Variables) error {
	const nameIt = "specify the store in the crontab line with -b"

	flagged := inv.Cfg.Jobs.Flags["backend"] != nil
	inLine := l.Flags["backend"] != nil
	inCrontab := l.Variables()["LOCKRUN_BACKEND"]
	named := inLine || (inCrontab != "" && inCrontab == vars.Values["LOCKRUN_BACKEND"])
	readable := l.showsStores()

	switch {
	case named && !flagged:
		return nil
	case !readable && flagged:
		return fmt.Errorf("%s selects its store at run time, so lockrun cannot check that it matches --backend; omit --backend, or %s", l, nameIt)
	case !readable && vars.Warning == "": // the line will select the same store as under cron
		return nil
	case !readable:
		return fmt.Errorf("%s does not specify a store, and %s; %s", l, vars.Warning, nameIt)
	}

	own, err := config.StoresOf(l.Flags, vars.Env())
	if err != nil && !inLine {
		return fmt.Errorf("cannot determine which store %s uses: %w", l, err)
	}

	given := inv.Cfg.Backends
	if !flagged {
		// the configuration has already been validated
		given, _ = config.StoresOf(config.Flags{"key": {l.Key}, "config": inv.Cfg.Jobs.Flags["config"]}, inv.Env)
	}
	hasGiven := len(given) > 0 && given[0].URL != ""

	switch differs := hasGiven && !isAmong(given[0], own, l.Flags["backend"]); {
	case differs && named:
		return fmt.Errorf("%s %w than %s; omit --backend to use the crontab line's store", l, errOtherStore, given[0].Shown())
	case differs:
		return fmt.Errorf("%s %w than %s (the line appears to use %s); %s", l, errOtherStore, given[0].Shown(), own[0].Shown(), nameIt)
	case !hasGiven && vars.Warning != "":
		return fmt.Errorf("%s does not specify a store, and %s; %s", l, vars.Warning, nameIt)
	}
	return nil
}

// showsStores reports whether the stores of l can be determined without running the line.
func (l cronLine) showsStores() bool {
	configFile := l.Flags.Last("config")
	findsConfig := configFile == "" || (l.Literal("config") && filepath.IsAbs(configFile))

	return l.Literal("backend") && (l.Flags["backend"] != nil || (findsConfig && l.CallsDirectly()))
}

// isAmong reports whether st is one of a crontab line's stores. If the line's configuration files
// cannot be read, it falls back to comparing names, the line's --backend values.
func isAmong(st config.Store, stores []config.Store, names []string) bool {
	if len(stores) == 0 || slices.ContainsFunc(stores, config.Store.IsUndefined) {
		return slices.Contains(names, st.Name) || slices.Contains(names, st.URL) || slices.ContainsFunc(stores, st.Same)
	}
	return slices.ContainsFunc(stores, st.Same)
}
