package commands

import (
	"fmt"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
)

var versionRow = &config.Command{
	Name: "version",
	Help: "print the version",
}

func doVersion(inv *invocation.Invocation) error {
	return inv.Print(fmt.Sprintf("lockrun %s\n", inv.Manual.Version))
}
