package help_test

import (
	"os"
	"testing"

	"github.com/lockrun/lockrun/internal/help"
	"github.com/lockrun/lockrun/internal/verbs"
)

func TestMain(m *testing.M) {
	help.SetVerbs(verbs.Rows())
	os.Exit(m.Run())
}
