package help

import "github.com/lockrun/lockrun/internal/config"

// SetCommands gives the tests lockrun's table, which they cannot import.
func SetCommands(all config.Commands) { manual.Commands = all }
