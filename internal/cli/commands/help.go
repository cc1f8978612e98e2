package commands

import (
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

var helpRow = &config.Command{
	Name: "help", Args: "[COMMAND|man]", MaxArgs: 1, PlainArgs: true,
	Help: "show help for a command, or print the manual page",
}

// doHelp prints the general help, the help for one subcommand, or the manual page.
func doHelp(inv *invocation.Invocation) error {
	if len(inv.Cfg.Keys) == 0 {
		return inv.Print(inv.Manual.General())
	}
	topic := inv.Cfg.Keys[0]
	if about := inv.Manual.Commands.Find(topic); about != nil {
		return inv.Print(inv.Manual.Command(about))
	}
	if topic == "man" {
		return inv.Print(inv.Manual.Page())
	}

	if near := inv.Manual.Commands.Suggest(topic); near != "" {
		inv.UI.Err("unknown command %s; did you mean lockrun help %s?", ui.Quoted(topic), near)
	} else {
		inv.UI.Err("unknown command %s; see lockrun help", ui.Quoted(topic))
	}
	return invocation.ErrUsage
}
