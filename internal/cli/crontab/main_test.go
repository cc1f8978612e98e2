package crontab_test

import (
	"os"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/commands"
	"github.com/lockrun/lockrun/internal/cli/crontab"
)

func TestMain(m *testing.M) {
	crontab.SetCommands(commands.Rows())
	os.Exit(m.Run())
}
