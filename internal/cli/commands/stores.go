package commands

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/storekit/dial"
)

func isUsage(err error) bool { return errors.As(err, new(*backends.UsageError)) }

// selectsNoStore reports whether no setting selects a store, so that the command uses the local one.
func selectsNoStore(cfg *config.Config) bool {
	return len(cfg.Backends) == 1 && cfg.Backends[0].URL == ""
}

// selectStore is the remedy if selectsNoStore, because a crontab line may name its store with -b.
const selectStore = "if your jobs use another store, select it with --backend"

// openStores returns the stores for a subcommand, or an error if one of their URLs is invalid.
func openStores(inv *invocation.Invocation) (*storeset.Set, error) {
	set, warn := inv.Stores(inv.Cfg), warnOnce(inv)
	set.LeftOut = func(_ *storeset.Member, why error) { warn("skipping a store: %v", why) }
	set.Skipped = func(key string, why error) { warn("ignoring %q: %v", key, why) }

	if err := set.Check(); err != nil {
		_ = set.Close() // no request has been sent yet
		return nil, err
	}
	return set, nil
}

// withStores opens the stores, calls do, and closes the stores.
func withStores(inv *invocation.Invocation, do func(context.Context, *invocation.Invocation, *storeset.Set) error) error {
	set, err := openStores(inv)
	if err != nil {
		return err
	}
	defer set.Close()

	return do(storeContext(inv), inv, set)
}

// storeContext returns the context for a subcommand's store requests. Time spent on DNS lookups
// extends the default timeout, but not an explicit --backend-timeout.
func storeContext(inv *invocation.Invocation) context.Context {
	if inv.Cfg.ExplicitBackendTimeout {
		return context.Background()
	}
	return dial.WithAllowance(context.Background())
}

// warnOnce returns a function that prints each warning only the first time.
func warnOnce(inv *invocation.Invocation) func(format string, a ...any) {
	seen := map[string]bool{}

	return func(format string, a ...any) {
		text := fmt.Sprintf(format, a...)
		if !seen[text] {
			inv.UI.Warn("%s", text)
		}
		seen[text] = true
	}
}
