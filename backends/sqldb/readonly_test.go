package sqldb_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestRestrictedPostgres(t *testing.T) {
	t.Parallel()
	server := testserver.StartPostgres(t, testserver.PostgresConfig{})
	proxy := testserver.StartProxy(t, server.Addr())
	store := driver.Open(t, strings.Replace(createTable(t, server.URL()), server.Addr(), proxy.Addr(), 1))

	t.Run("a missing function is not blamed on the table", func(t *testing.T) {
		server.Exec("ALTER FUNCTION pg_notify RENAME TO renamed")
		backendtest.Refuses(t, store, backendtest.Permanent, "function pg_notify.*; use a server that has")
	})

	t.Run("a watch leaves a read-only server", func(t *testing.T) {
		server.Exec("ALTER SYSTEM SET default_transaction_read_only = on")
		server.Exec("SELECT pg_reload_conf()")

		before := proxy.Accepted()
		for range 3 {
			err := store.(backends.Watcher).Watch(backendtest.Within(t, 10*time.Second), "k/a", "")
			backendtest.Fails(t, err, backendtest.Temporary, "read-only")
		}
		if proxy.Accepted() < before+2 {
			t.Error("the watch kept its connection")
		}
	})
}
