// Package laterelease ends a lease that lockrun could not end itself. The guard process does so
// after lockrun was killed, and a background process does so after a release got no response.
package laterelease

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
)

// stores holds what another process needs to open a run's stores. They are resolved when the run
// starts, so later edits of the configuration files have no effect, except for a new password.
type stores struct {
	Backends         []config.Store
	Record, Fallback *config.Store
	Keep             backends.Keep
	HasLockDelay     bool
}

func storesOf(cfg *config.Config) stores {
	return stores{Backends: cfg.Backends, Record: cfg.Record, Fallback: cfg.Fallback, Keep: cfg.Keep, HasLockDelay: cfg.LockDelay > 0}
}

// needNotice reports whether any store of set must be notified that the run has ended.
func (s stores) needNotice(set *storeset.Set) bool {
	return slices.ContainsFunc(set.With(storeset.Leases), s.needsNotice)
}

// needsNotice reports whether m must be notified that the run has ended. SQLite detects by itself
// that lockrun and the guard have released their file, but not when they did so, and a lock delay
// is counted from that time.
func (s stores) needsNotice(m *storeset.Member) bool {
	return s.HasLockDelay || !strings.HasPrefix(m.Shown, "sqlite")
}

// open returns the stores that must be notified. of returns the stores of a configuration.
func (s stores) open(of func(*config.Config) *storeset.Set, timeout time.Duration) *storeset.Set {
	set := of(&config.Config{
		Backends: s.Backends, Record: s.Record, Fallback: s.Fallback,
		Keep: s.Keep, KeepLayout: true, BackendTimeout: timeout,
	})

	set.Members = slices.DeleteFunc(set.Members, func(m *storeset.Member) bool { return !s.needsNotice(m) })
	return set
}
