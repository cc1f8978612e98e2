package verbs

import (
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/help"
	"github.com/lockrun/lockrun/internal/ui"
)

// doHelp prints the help for lockrun, or for one verb.
func doHelp(c *Call) error {
	if len(c.Cfg.Keys) == 0 {
		return c.print(help.General)
	}
	topic := c.Cfg.Keys[0]
	if about := config.FindVerb(topic); about != nil {
		return c.print(c.Manual.Verb(about))
	}
	if topic == "man" {
		return c.print(c.Manual.Page())
	}
	c.UI.Err("unknown command %s; see lockrun help", ui.Quoted(topic))
	return Misused
}
