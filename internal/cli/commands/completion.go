package commands

import (
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

var completionRow = &config.Command{
	Name: "completion", Args: "bash|zsh|fish", MinArgs: 1, MaxArgs: 1, PlainArgs: true,
	Help: "print a completion script for your shell",

	Since: config.FirstRelease,
}

// doCompletion prints the completion script for a shell.
func doCompletion(c *invocation.Invocation) error {
	script := c.Manual.Completion(c.Cfg.Keys[0])
	if script == "" {
		c.UI.Err("no completion for %s; use bash, zsh or fish", ui.Quoted(c.Cfg.Keys[0]))
		return invocation.ErrUsage
	}
	return c.Print(script)
}
