package lock_test

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/lock"
)

// The package reads no config file, so a name is no way out.
func TestOpenAsksForAURL(t *testing.T) {
	_, err := lock.Open(sqlite.Open, "prod")
	if err == nil || !strings.HasSuffix(err.Error(), "write scheme://host/path") {
		t.Errorf("got %v", err)
	}
}
