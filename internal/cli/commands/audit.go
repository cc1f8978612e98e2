package commands

import (
	"context"
	"os"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// recordAudit adds the operator's action to the history. A failure is only a warning, because the
// action has already taken effect.
func recordAudit(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, outcome backends.Outcome) {
	host, _ := os.Hostname() // informational only

	entry := backends.Record{Outcome: outcome, RunID: inv.Cfg.RunID, Reason: inv.Cfg.Reason,
		Holder: inv.Operator(), Host: host, PID: os.Getpid(), Owner: backends.NewOwner()}
	if inv.Cfg.For > 0 {
		entry.Duration = &inv.Cfg.For
	}

	switch {
	case inv.Cfg.Host != "":
		entry.Scope = backends.HostScope(inv.Cfg.Host)
	case len(inv.Cfg.Keys) > 0:
		entry.Key = inv.Cfg.Keys[0]
	default:
		entry.Scope = backends.PrefixScope(inv.Cfg.Prefix)
	}

	if err := set.RecordAct(ctx, entry); err != nil {
		inv.UI.Warn("%s, but the action could not be recorded in the history: %v", outcome, err)
	}
}
