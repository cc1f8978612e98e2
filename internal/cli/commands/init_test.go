package commands

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/ui"
)

// slowTable is a store that takes a minute to initialise, and responds to a read after latency.
type slowTable struct {
	core.Backend
	backends.Initer
	latency time.Duration
}

func (s *slowTable) Name() string { return "slow" }

func (s *slowTable) Now(ctx context.Context) (time.Time, error) {
	if !retry.Sleep(ctx, s.latency) {
		return time.Time{}, ctx.Err()
	}
	return time.Time{}, backends.Permanent("no such table", "run lockrun init")
}

func (s *slowTable) Init(ctx context.Context) error {
	retry.Sleep(ctx, time.Minute)
	return ctx.Err()
}

func TestInitWaitsOnlyForResponsiveStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := &config.Config{BackendTimeout: backends.DefaultTimeout}
		inv := &invocation.Invocation{Cfg: cfg, UI: ui.New(nil, ui.Options{})}

		for latency, want := range map[time.Duration]time.Duration{0: time.Minute, time.Hour: cfg.BackendTimeout} {
			table, began := &slowTable{latency: latency}, time.Now()

			err := create(inv, table, table)
			if time.Since(began) != want || (err == nil) != (latency == 0) {
				t.Errorf("with a read latency of %v, create took %v and returned %v", latency, time.Since(began), err)
			}
		}
	})
}
