package commands

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/pod"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

var statusRow = &config.Command{
	Name: "status", Args: "[KEY...]", MaxArgs: config.Unlimited,
	Help: "show each lock's holder, start time and expiry",
	Long: "Without KEY, status shows all keys. With KEY, it exits 0 if all of the given keys are held, and 1 otherwise.",

	Access:   config.Reads,
	Options:  "holder prefix json mine watch interval",
	Variants: map[string]config.Variant{"interval": {Help: "how often `--watch` polls the store"}},
	Check:    checkStatus,
}

func checkStatus(in *config.Input) {
	switch {
	case !in.Mine && in.Flagged("holder"):
		in.Reject("--holder needs --mine")
	case in.Mine && len(in.Keys) == 0:
		in.Reject("--mine needs a key: lockrun status --mine KEY")
	case !in.Watch && in.Flagged("interval"):
		in.Reject("--interval needs --watch")
	}
}

func doStatus(inv *invocation.Invocation) error {
	if inv.Cfg.Watch {
		return showUntilStopped(inv, terminal.Watch)
	}

	counts := terminal.IsHeld
	if inv.Cfg.Mine {
		counts = func(s backends.State) bool { return isMine(inv, s) }
	}

	err := show(inv, partialOK, func(ctx context.Context, from survey.Source, cfg *config.Config, p *terminal.Page) (bool, error) {
		return terminal.Status(ctx, from, cfg, p, counts)
	})
	if err == nil || errors.Is(err, invocation.ErrFailed) {
		noteLocalStore(inv)
	}

	return err
}

// isMine reports whether s is a lease held by a running job of the configured holder.
func isMine(inv *invocation.Invocation, s backends.State) bool {
	if !terminal.IsHeld(s) || s.Holder != inv.Cfg.Holder || s.Ended {
		return false
	}

	// A killed container restarts under the same holder name and waits for its previous instance's
	// lease, so a matching name is not enough.
	runs := runsInPod(inv, s.Key)
	ofAcquire := !s.Stoppable
	if len(runs) == 0 || ofAcquire || s.AcquiredAt == nil {
		return true
	}

	mayHold := func(r pod.Run) bool { return r.Cfg.Holder != s.Holder || r.MayHold(*s.AcquiredAt) }
	return slices.ContainsFunc(runs, mayHold)
}

func runsInPod(inv *invocation.Invocation, key string) []pod.Run {
	return pod.Runs(inv.Env, key, inv.Manual.Commands, inv.Manual.ExitCodes)
}

// noteLocalStore prints a notice if all stores are local, because the user may expect to see the
// locks of all hosts.
func noteLocalStore(inv *invocation.Invocation) {
	who := "this host"
	for _, st := range inv.Cfg.Backends {
		if st.URL == "" {
			who = "this host and user"
		} else if !strings.HasPrefix(st.URL, "sqlite:") {
			return
		}
	}

	remedy := "use --backend"
	if inv.Cfg.BackendsFlagged {
		remedy = "pass its URL or name instead"
	}
	inv.UI.Notice("this store is local to %s; to see a shared store, %s", who, remedy)
}
