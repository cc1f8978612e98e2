package sqldb_test

import (
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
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
	backendtest.Findings(t, driver.Open(t, createTable(t, m.URL())), "^advice durability.*\nadvice binlog.*$")

	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener { return fresh(t, m.URL()) })
}

// The server is configured with the defaults that are most likely to break the store.
func TestPostgres(t *testing.T) {
	t.Parallel()
	p := testserver.StartPostgres(t, testserver.PostgresConfig{Args: []string{"-c", "default_transaction_isolation=serializable", "-c", "timezone=Asia/Kolkata",
		"-c", "standard_conforming_strings=off", "-c", "bytea_output=escape"}})
	backendtest.RunStore(t, func(t *testing.T) backendtest.Opener { return fresh(t, p.URL()) })
	testBusyConnection(t, p.URL())

	const untilItListens = 4 // the login, two requests to listen, and a read
	url, proxy := createTable(t, p.URL()+"?sslmode=disable"), testserver.StartProxy(t, p.Addr())
	watcher := driver.Open(t, strings.Replace(url, p.Addr(), proxy.Addr(), 1))
	backendtest.NoticeSuffices(t, proxy, watcher, driver.Open(t, url), untilItListens, "1 = 0")
}

var tables atomic.Int32

// newTable returns the URL of a table that does not exist yet.
func newTable(raw string) string {
	sign := "?"
	if strings.Contains(raw, "?") {
		sign = "&"
	}
	return fmt.Sprintf("%s%stable=t%d", raw, sign, tables.Add(1))
}

func fresh(t *testing.T, raw string) backendtest.Opener {
	return driver.Opener(t, createTable(t, raw))
}

// createTable creates a new table and returns its URL.
func createTable(t *testing.T, raw string) string {
	t.Helper()
	raw = newTable(raw)
	driver.Init(t, raw)
	return raw
}

// A busy connection switches to prepared statements for writes, unless it goes through a pooler.
// The results must be the same either way.
func testBusyConnection(t *testing.T, raw string) {
	raw = createTable(t, raw)
	s, rival := driver.Open(t, raw), driver.Open(t, raw)

	rules, _, err := s.Swap(t.Context(), "p/all", "", []byte("rules"))
	if err != nil {
		t.Fatal(err)
	}

	for i := range 16 {
		name := fmt.Sprint("k/", i)
		first, now, err := s.(backends.Creator).CreateIf(t.Context(), name, []byte("one\x00"), rules)
		if err != nil || time.Since(now).Abs() > time.Minute {
			t.Fatalf("CreateIf %s at %v: %v", name, now, err)
		}

		second, _, err := s.Swap(t.Context(), name, first.Version, []byte("two\xff"))
		stored, _, _ := rival.Load(t.Context(), name)
		if err != nil || !reflect.DeepEqual(stored, []backends.Item{second}) {
			t.Fatalf("Swap = %q, %v; stored is %q", second, err, stored)
		}

		for _, version := range []string{"", first.Version} {
			if found, _, err := s.Swap(t.Context(), name, version, nil); err != backends.ErrConflict || !reflect.DeepEqual(found, second) {
				t.Fatalf("Swap at %q = %q, %v", version, found, err)
			}
		}

		_, _, err = s.(backends.Creator).CreateIf(t.Context(), name+"x", nil, backends.Item{Name: "p/all"})
		if err != backends.ErrConflict {
			t.Fatalf("CreateIf with outdated rules = %v, want ErrConflict", err)
		}
	}
}
