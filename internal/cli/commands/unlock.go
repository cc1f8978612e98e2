package commands

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/messages"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

var unlockRow = &config.Command{
	Name: "unlock", Args: "KEY --token N|--force", MinArgs: 1, MaxArgs: 1,
	Help: "forcibly release the lock of a dead host",
	Long: "After unlock, a running job is stopped at its next heartbeat. Another host may start the job before then, " +
		"so use lockrun stop if the host is alive. Unlocking also cancels the job's --lock-delay. Exits 1 if there was no lock to release.",

	Access: config.Writes, Since: config.FirstRelease,
	Options: "holder token force",
	Check:   checkUnlock,
}

func checkUnlock(in *config.Input) {
	switch {
	case in.Force && in.Flagged("token"):
		in.Reject("--force (break any lease) and --token (break one specific lease) cannot be combined; remove one of them")
	case in.Force:
		in.Token = 0
	case !in.Given("token"):
		in.Reject("no token given; add --token N (see %s), or --force to break any lease", terminal.AdviserFor(in.Config).Unvalidated().Command("status"))
	}
}

func doUnlock(inv *invocation.Invocation) error { return withStores(inv, unlock) }

func unlock(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	key := inv.Cfg.Keys[0]
	broken, err := set.Unlock(ctx, key, inv.Cfg.Token, "broken by "+inv.Operator())

	switch notHeld := errors.Is(err, backends.ErrNotHeld); {
	case notHeld && inv.Cfg.Token == 0:
		inv.UI.Err("nothing to unlock: %q is not held", key)
		return invocation.ErrFailed
	case notHeld:
		inv.UI.Err("nothing to unlock: %q has no lease with token %d; see %s", key, inv.Cfg.Token, inv.CommandLine("status"))
		return invocation.ErrFailed
	}

	for _, s := range broken {
		inv.UI.Notice("unlocked %q; the job on %s will be stopped at its next heartbeat if it is still running", key, s.Holder)
	}
	if len(broken) > 0 && !isAutomatic(broken[0].Pause) {
		warnIfPaused(ctx, inv, set, key)
	}
	return err
}

// warnIfPaused warns if --pause-after has paused key. It ignores a store that it cannot read,
// because the unlock has already taken effect.
func warnIfPaused(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, key string) {
	for _, m := range set.With(storeset.Backend) {
		b, err := m.Open()
		if err != nil {
			continue
		}

		states, _ := backends.Within(ctx, set.Timeout, func(ctx context.Context) ([]backends.State, error) { return b.Status(ctx, key) })
		if len(states) == 0 {
			continue
		}

		if pause := health.PauseOf(&backends.Entry{States: states}); isAutomatic(pause) {
			messages.WarnPaused(inv, key, pause.Reason)
			return
		}
	}
}

func isAutomatic(p *backends.State) bool { return p != nil && p.Holder == reason.PauseAfter }
