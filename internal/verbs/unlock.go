package verbs

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storeset"
)

// doUnlock breaks a lease.
func doUnlock(c *Call) error { return c.withStores(unlock) }

func unlock(ctx context.Context, c *Call, set *storeset.Set) error {
	key := c.Cfg.Keys[0]
	broken, err := set.Unlock(ctx, key, c.Cfg.Token, "broken by "+c.operator())

	switch notHeld := errors.Is(err, backends.ErrNotHeld); {
	case notHeld && c.Cfg.Token == 0:
		c.UI.Err("nothing to unlock: %q is not held", key)
		return No
	case notHeld:
		c.UI.Err("nothing to unlock: %q has no lease with token %d; see lockrun status", key, c.Cfg.Token)
		return No
	}

	for _, s := range broken {
		c.UI.Notice("unlocked %q; the job on %s is stopped at its next heartbeat", key, s.Holder)
	}
	return err
}
