package help_test

import (
	"os"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/commands"
	"github.com/lockrun/lockrun/internal/cli/help"
)

func TestMain(m *testing.M) {
	help.SetCommands(commands.Rows())
	os.Exit(m.Run())
}
