package commands

import (
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

var completionRow = &config.Command{
	Name: "completion", Args: "bash|zsh|fish", MinArgs: 1, MaxArgs: 1, PlainArgs: true,
	Help: "print a completion script for your shell",
}

func doCompletion(inv *invocation.Invocation) error {
	script := inv.Manual.Completion(inv.Cfg.Keys[0])
	if script == "" {
		inv.UI.Err("no completion for %s; use bash, zsh or fish", ui.Quoted(inv.Cfg.Keys[0]))
		return invocation.ErrUsage
	}
	return inv.Print(script)
}
