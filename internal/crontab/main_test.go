package crontab_test

import (
	"os"
	"testing"

	"github.com/lockrun/lockrun/internal/crontab"
	"github.com/lockrun/lockrun/internal/verbs"
)

func TestMain(m *testing.M) {
	crontab.SetVerbs(verbs.Rows())
	os.Exit(m.Run())
}
