package commands

import (
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

var helpRow = &config.Command{
	Name: "help", Args: "[COMMAND|man]", MaxArgs: 1, PlainArgs: true,
	Help: "show help for a command, or print the manual page",

	Since: config.FirstRelease,
}

// doHelp prints the help for lockrun, or for one command.
func doHelp(c *invocation.Invocation) error {
	if len(c.Cfg.Keys) == 0 {
		return c.Print(c.Manual.General())
	}
	topic := c.Cfg.Keys[0]
	if about := c.Manual.Commands.Find(topic); about != nil {
		return c.Print(c.Manual.Command(about))
	}
	if topic == "man" {
		return c.Print(c.Manual.Page())
	}

	if near := c.Manual.Commands.Meant(topic); near != "" {
		c.UI.Err("unknown command %s; did you mean lockrun help %s?", ui.Quoted(topic), near)
	} else {
		c.UI.Err("unknown command %s; see lockrun help", ui.Quoted(topic))
	}
	return invocation.ErrUsage
}
