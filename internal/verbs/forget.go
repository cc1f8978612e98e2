package verbs

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/storeset"
)

var forgetRow = &config.Verb{
	Name: "forget", Args: "KEY", MinArgs: 1, MaxArgs: 1,
	Help: "remove a key with its history",
	Long: "It exits 1 if the key is held or unknown.",

	Access: config.Writes, Insists: "record fallback",
	Options: "run-id", FlagsOnly: "run-id",
	Variants: map[string]config.Variant{
		"run-id": {Help: "forget only that this run id has succeeded"},
	},
}

// doForget removes a key, or one of its done-marks.
func doForget(c *Call) error { return c.withStores(forget) }

func forget(ctx context.Context, c *Call, set *storeset.Set) error {
	key, id := c.Cfg.Keys[0], c.Cfg.RunID

	var store string
	progress := everySecond(func(sum backends.Pruned) {
		c.UI.Notice("%s: removed %s so far", store, quantity(sum.Documents, "document"))
	})
	err := set.Forget(ctx, storeset.ForgetRequest{Key: key, RunID: id, Progress: func(name string, sum backends.Pruned) {
		store = name
		progress(sum)
	}})

	switch found := !errors.Is(err, backends.ErrNotHeld); {
	case errors.As(err, new(*storeset.InUse)):
		c.UI.Err("%v; try again when that run has ended", err)
		return No
	case found && err != nil:
		return err
	case !found && id != "":
		c.UI.Err("nothing to forget: run %q of %q is not done; lockrun history shows the run ids", id, key)
		return No
	case !found:
		c.UI.Err("nothing to forget: there is no key %q; lockrun status lists the keys", key)
		return No
	case id != "":
		c.UI.Notice("forgot run %q of %q: it can run again", id, key)
	default:
		c.UI.Notice("forgot %q with its history, done-marks and pause", key)
	}
	return nil
}
