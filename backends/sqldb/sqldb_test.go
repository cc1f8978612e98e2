package sqldb_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/internal/testserver"
)

var driver = backendtest.Driver[backends.Store](sqldb.Open)

func TestMariaDB(t *testing.T) {
	t.Parallel()
	m := testserver.StartMariaDB(t, testserver.MariaDBConfig{})
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener { return fresh(t, m.URL()) })
}

func TestMySQL(t *testing.T) {
	t.Parallel()
	m := testserver.StartMySQL(t, testserver.MariaDBConfig{})
	backendtest.Findings(t, driver.Open(t, made(t, m.URL())), "^advice durability.*$")

	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener { return fresh(t, m.URL()) })
}

// The server's defaults are the least convenient ones.
func TestPostgres(t *testing.T) {
	t.Parallel()
	p := testserver.StartPostgres(t, testserver.PostgresConfig{Args: []string{"-c", "default_transaction_isolation=serializable", "-c", "timezone=Asia/Kolkata",
		"-c", "standard_conforming_strings=off", "-c", "bytea_output=escape"}})
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener { return fresh(t, p.URL()) })
}

var tables atomic.Int32

// newTable is the URL of a table that does not exist yet.
func newTable(raw string) string {
	sign := "?"
	if strings.Contains(raw, "?") {
		sign = "&"
	}
	return fmt.Sprintf("%s%stable=t%d", raw, sign, tables.Add(1))
}

func fresh(t *testing.T, raw string) backendtest.Opener {
	return driver.Opener(t, made(t, raw))
}

// made is the URL of a new table.
func made(t *testing.T, raw string) string {
	t.Helper()
	raw = newTable(raw)
	driver.Init(t, raw)
	return raw
}
