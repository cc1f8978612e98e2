package commands

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/messages"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/ui"
)

var unlockRow = &config.Command{
	Name: "unlock", Args: "KEY --token N|--force", MinArgs: 1, MaxArgs: 1,
	Help: "forcibly release the lock of a dead host",
	Long: "If the holder has not missed a heartbeat, unlock stops its job, and the key stays blocked until the job has ended or has had time to end " +
		"(20s by default). Unlike after lockrun stop, a standby may then restart the job. " +
		"Unlocking also cancels the job's --lock-delay. Exits 1 if there was no lock to release.",

	Access:  config.Writes,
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
	unconfirmed, err := set.Unlock(ctx, storeset.UnlockRequest{
		Key: key, Token: inv.Cfg.Token, Reason: "broken by " + inv.Operator(),
		Broken: func(broken []core.Unlocked) { announceUnlock(ctx, inv, set, broken) },
	})

	switch notHeld := errors.Is(err, backends.ErrNotHeld); {
	case notHeld && inv.Cfg.Token == 0:
		inv.UI.Err("nothing to unlock: %q is not held", key)
		return invocation.ErrFailed
	case notHeld:
		inv.UI.Err("nothing to unlock: %q has no lease with token %d; see %s", key, inv.Cfg.Token, inv.CommandLine("status"))
		return invocation.ErrFailed
	}

	for _, s := range unconfirmed {
		inv.UI.Warn("%s has not reported that the job of %q has ended; if that host is alive, check its processes", s.Holder, key)
	}
	return err
}

func announceUnlock(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, broken []core.Unlocked) {
	key := inv.Cfg.Keys[0]
	for _, s := range broken {
		if s.Delay > 0 {
			inv.UI.Notice("unlocked %q; waiting up to %s for the job on %s to stop", key, ui.Duration(s.Delay), s.Holder)
		} else {
			inv.UI.Notice("unlocked %q; the job on %s will be stopped at its next heartbeat if it is still running", key, s.Holder)
		}
	}
	if !isAutomatic(broken[0].Pause) {
		warnIfPaused(ctx, inv, set, key)
	}
}

// warnIfPaused warns if --pause-after has paused key. It ignores a store that it cannot read,
// because the unlock has already taken effect.
func warnIfPaused(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, key string) {
	for _, m := range set.With(storeset.Backend) {
		b, err := m.Open()
		if err != nil {
			continue
		}

		states, _ := retry.Within(ctx, set.Timeout, func(ctx context.Context) ([]backends.State, error) { return b.Status(ctx, key) })
		if len(states) == 0 {
			continue
		}

		if pause := health.PauseOf(&core.Entry{States: states}); isAutomatic(pause) {
			messages.WarnPaused(inv, key, pause.Reason)
			return
		}
	}
}

func isAutomatic(p *backends.State) bool { return p != nil && p.Holder == reason.PauseAfter }
