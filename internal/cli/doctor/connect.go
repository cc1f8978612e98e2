package doctor

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/ui"
)

// connect sends the first request to a store, allowing the same extra time for DNS lookups as a run
// does, and reports slow name resolution.
func (c *Checker) connect(b core.Backend, role string) error {
	measured := dial.WithAllowance(context.Background())
	ctx := measured
	if c.Cfg.ExplicitBackendTimeout {
		ctx = context.Background()
	}

	ctx, cancel := dial.WithTimeout(ctx, c.Cfg.BackendTimeout)
	defer cancel()

	_, err := b.Now(ctx)
	for dial.FailedAt(dial.Lookup, err) && dial.IsTimeout(err) && retry.Sleep(ctx, 50*time.Millisecond) {
		_, err = b.Now(ctx) // the store's own timeout has expired, but the allowance has not
	}
	if err != nil {
		return err
	}

	lookups := dial.AllowanceUsed(measured)
	if lookups > time.Second {
		c.pass(b.Name(), role+"DNS", "name resolution took "+ui.Duration(lookups), "check this host's name servers")
	}

	return nil
}
