package apply

import "github.com/lockrun/lockrun/internal/config"

// Commands is lockrun's subcommand table, which this package's tests cannot import.
var Commands config.Commands
