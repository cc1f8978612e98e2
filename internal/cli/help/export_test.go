package help

import "github.com/lockrun/lockrun/internal/config"

// SetCommands gives the tests the command table, which they cannot import without a cycle.
func SetCommands(all config.Commands) { manual.Commands = all }
