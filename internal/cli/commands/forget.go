package commands

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

var forgetRow = &config.Command{
	Name: "forget", Args: "KEY|--host NAME", MaxArgs: 1, MayBeProgram: true,
	Help: "remove a key and its history, or retire a host",
	Long: "Exits 1 if the key is held, or if the key or the host is unknown.",

	Access: config.Writes, RequiredStores: "record fallback",
	Options: "holder run-id host reason", FlagsOnly: "run-id",
	Variants: map[string]config.Variant{
		"run-id": {Help: "remove only the record that this run id has succeeded"},
		"holder": {Help: operatorHelp},
		"host":   {Help: "remove host NAME from `lockrun hosts`, and end its drain"},
		"reason": {Help: "reason to record in the history"},
	},
	Check: checkForget,
}

func checkForget(in *config.Input) {
	if !checkHostAlone(in) && len(in.Keys) == 0 {
		in.MissingArgument()
	}
}

// doForget removes a key, one of its done-marks, or a host.
func doForget(inv *invocation.Invocation) error {
	if inv.Cfg.Host != "" {
		return withStores(inv, forgetHost)
	}
	return withStores(inv, forget)
}

func forget(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	key, id := inv.Cfg.Keys[0], inv.Cfg.RunID

	var store string
	progress := everySecond(func(sum core.Pruned) {
		inv.UI.Notice("%s: removed %s so far", store, quantity(sum.Documents, "document"))
	})
	err := set.Forget(ctx, storeset.ForgetRequest{Key: key, RunID: id, Progress: func(name string, sum core.Pruned) {
		store = name
		progress(sum)
	}})

	switch found := !errors.Is(err, backends.ErrNotHeld); {
	case errors.As(err, new(*storeset.InUse)):
		inv.UI.Err("%v; try again when that run has ended", err)
		return invocation.ErrFailed
	case found && err != nil:
		return err
	case !found && id != "":
		inv.UI.Err("nothing to forget: run %q of %q is not marked as done; %s shows the run ids", id, key, inv.CommandLine("history"))
		return invocation.ErrFailed
	case !found:
		inv.UI.Err("nothing to forget: there is no key %q; %s lists the keys", key, inv.CommandLine("status"))
		return invocation.ErrFailed
	case id != "":
		inv.UI.Notice("forgot run %q of %q: it is no longer marked as done", id, key)
	default:
		inv.UI.Notice("forgot %q and removed its history, its completed run ids and any pause", key)
	}

	recordAudit(ctx, inv, set, backends.Forgotten)
	return nil
}
