package commands

import (
	"fmt"

	"github.com/lockrun/lockrun/internal/config"
)

var versionRow = &config.Command{
	Name: "version",
	Help: "print the version",

	Since: config.FirstRelease,
}

func doVersion(c *Call) error {
	return c.print(fmt.Sprintf("lockrun %s\n", c.Manual.Version))
}
