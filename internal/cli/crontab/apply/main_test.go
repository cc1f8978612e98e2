package apply_test

import (
	"os"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/commands"
	"github.com/lockrun/lockrun/internal/cli/crontab/apply"
	"github.com/lockrun/lockrun/internal/config"
)

func TestMain(m *testing.M) {
	config.SystemFile = "/nonexistent/lockrun/config.toml" // ignore the host's config file
	apply.Commands = commands.Rows()
	os.Exit(m.Run())
}
