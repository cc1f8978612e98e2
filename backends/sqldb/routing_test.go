package sqldb_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// This test must not run in parallel, because the MySQL driver's dialers are global.
func TestMySQLUsesARegisteredDialer(t *testing.T) {
	defer mysql.DeregisterDialContext("tcp")

	for want, failure := range map[string]error{
		"the tunnel is closed": errors.New("the tunnel is closed"),
		": connection":         &net.OpError{Op: "dial", Err: context.DeadlineExceeded},
		": DNS lookup":         &net.OpError{Op: "dial", Err: &net.DNSError{IsTimeout: true}},
	} {
		mysql.RegisterDialContext("tcp", func(context.Context, string) (net.Conn, error) { return nil, failure })

		_, _, err := driver.Open(t, "mysql://u@"+backendtest.Answering(t, "")+"/db").Load(backendtest.Within(t, 2*time.Second), "k/a")
		backendtest.Fails(t, err, backendtest.Temporary, want)
	}
}

// pgpool may route a query that starts with SELECT to a lagging replica, whose old version would
// end every watch immediately.
func TestAPostgresWatchQueriesThePrimary(t *testing.T) {
	t.Parallel()
	server := testserver.StartPostgres(t, testserver.PostgresConfig{})
	store := driver.Open(t, createTable(t, server.URL())+"&application_name=watcher")

	if err := store.(backends.Watcher).Watch(t.Context(), "k/a", "outdated"); err != nil {
		t.Fatal(err)
	}

	query := server.Value("SELECT query FROM pg_stat_activity WHERE application_name = 'watcher'")
	if !strings.HasPrefix(query, "SET TRANSACTION") || !strings.Contains(query, "version") {
		t.Errorf("the watch read the version with %q", query)
	}
}
