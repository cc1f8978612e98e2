package commands

import (
	"fmt"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
)

var versionRow = &config.Command{
	Name: "version",
	Help: "print the version",

	Since: config.FirstRelease,
}

func doVersion(c *invocation.Invocation) error {
	return c.Print(fmt.Sprintf("lockrun %s\n", c.Manual.Version))
}
