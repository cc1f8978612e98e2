package crontab

import "github.com/lockrun/lockrun/internal/config"

// SetCommands gives the tests lockrun's table, which they cannot import, and the options of lockrun crontab -b prod.
func SetCommands(all config.Commands) {
	config.SystemFile = "/nonexistent/lockrun/config.toml" // ignore the host's config file
	cfg, _ := config.Read(all, []string{"crontab", "-b", "prod"}, nil, []config.ExitCode{{Name: "skipped"}, {Name: "done"}})

	options.Commands, options.Jobs = all, cfg.Jobs
}
