package apply_test

import (
	"os"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/commands"
	"github.com/lockrun/lockrun/internal/cli/crontab/apply"
)

func TestMain(m *testing.M) {
	apply.Commands = commands.Rows()
	os.Exit(m.Run())
}
