package commands

import (
	"context"
	"os"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// recordAct puts what the command has done into the history. The act stands, recorded or not.
func recordAct(ctx context.Context, c *invocation.Invocation, set *storeset.Set, outcome backends.Outcome) {
	host, _ := os.Hostname() // only shown to people

	act := backends.Record{Outcome: outcome, RunID: c.Cfg.RunID, Reason: c.Cfg.Reason,
		Holder: c.Operator(), Host: host, PID: os.Getpid(), Owner: backends.NewOwner()}
	if c.Cfg.For > 0 {
		act.Duration = &c.Cfg.For
	}

	switch {
	case c.Cfg.Host != "":
		act.Scope = backends.HostScope(c.Cfg.Host)
	case len(c.Cfg.Keys) > 0:
		act.Key = c.Cfg.Keys[0]
	default:
		act.Scope = backends.PrefixScope(c.Cfg.Prefix)
	}

	if err := set.RecordAct(ctx, act); err != nil {
		c.UI.Warn("%s, but the action could not be recorded in the history: %v", outcome, err)
	}
}
