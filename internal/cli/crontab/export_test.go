package crontab

import "github.com/lockrun/lockrun/internal/config"

// SetCommands sets the test options to those of "lockrun crontab -b prod". It takes lockrun's
// subcommand table as an argument because this package's tests cannot import it.
func SetCommands(all config.Commands) {
	config.SystemFile = "/nonexistent/lockrun/config.toml" // ignore the host's config file
	cfg, _ := config.Read(all, []string{"crontab", "-b", "prod"}, nil, []config.ExitCode{{Name: "skipped"}, {Name: "done"}})

	options.Commands, options.Jobs = all, cfg.Jobs
}
