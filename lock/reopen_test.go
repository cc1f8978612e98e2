package lock_test

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/reopen"
)

// A network store that does not call reopen.Register cannot retry a release on a new connection.
func TestEveryNetworkStoreCanBeReopened(t *testing.T) {
	placeholders := strings.NewReplacer(
		"ADDR", "127.0.0.1:1", "SECOND", "127.0.0.1:2", "THIRD", "127.0.0.1:3", "DIR", t.TempDir())

	for template, driver := range everyStore {
		u, err := backends.ParseURL(placeholders.Replace(template))
		if err != nil {
			t.Fatal(err)
		}
		store, again, err := reopen.Open(driver, u, backends.Options{}) // does not connect
		if err != nil {
			t.Fatalf("%s: %v", template, err)
		}
		defer store.Close()

		if got, want := again != nil, u.Scheme != "sqlite"; got != want {
			t.Errorf("%s: %T can be reopened: got %t, want %t", template, store, got, want)
		}
	}
}
