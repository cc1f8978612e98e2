// Package laterelease ends a lease that lockrun could not end itself. The guard process does so
// after lockrun was killed, and a background process does so after a release got no response.
package laterelease

import (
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
}

func storesOf(cfg *config.Config) stores {
	return stores{Backends: cfg.Backends, Record: cfg.Record, Fallback: cfg.Fallback, Keep: cfg.Keep}
}

// open returns the run's stores. of returns the stores of a configuration.
func (s stores) open(of func(*config.Config) *storeset.Set, timeout time.Duration) *storeset.Set {
	return of(&config.Config{
		Backends: s.Backends, Record: s.Record, Fallback: s.Fallback,
		Keep: s.Keep, KeepLayout: true, NoCreate: true, BackendTimeout: timeout,
	})
}
