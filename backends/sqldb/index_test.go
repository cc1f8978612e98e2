package sqldb_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// withoutKey creates a table that has no primary key, as pg_restore does at first. It returns the
// table's URL and name.
func (d *database) withoutKey(t *testing.T) (url, table string) {
	url = newTable(d.url)
	d.exec(strings.Replace(driver.Open(t, url).(backends.Initer).InitPlan(), " PRIMARY KEY", " NOT NULL", 1))
	return url, tableOf(url)
}

// Only a unique index on exactly the name column satisfies Doctor, and its remedy creates one.
func (d *database) testDoctorChecksTheIndex(t *testing.T) {
	for _, change := range []string{
		"SELECT 1 FROM $T",
		"ALTER TABLE $T ADD PRIMARY KEY (version)",
		"ALTER TABLE $T ADD UNIQUE (name, version)",
		"CREATE INDEX $T_name ON $T (name)",
	} {
		url, table := d.withoutKey(t)
		d.exec(strings.ReplaceAll(change, "$T", table))
		s := driver.Open(t, d.as(url, "clerk"))

		var remedy string
		for _, check := range s.(backends.Doctor).Doctor(t.Context()) {
			if check.Check == "index" && !check.OK {
				remedy = regexp.MustCompile(`ALTER TABLE .*?\)`).FindString(check.Remedy)
			}
		}
		if remedy == "" {
			t.Errorf("after %s, doctor does not fail with a remedy", change)
			continue
		}

		d.exec(remedy)
		backendtest.Findings(t, s, "^(advice durability.*)?$")
		backendtest.Acquire(t, s, "k")
	}

	view := newTable(d.url)
	d.exec("CREATE VIEW " + tableOf(view) + " AS SELECT * FROM " + tableOf(createTable(t, d.url)))
	backendtest.Findings(t, driver.Open(t, view), "^(advice (durability|engine).*\n?)*$")
}

func TestPostgresTableWithoutItsKey(t *testing.T) {
	t.Parallel()
	p := testserver.StartPostgres(t, testserver.PostgresConfig{})
	d := &database{url: p.URL(), exec: p.Exec}

	t.Run("during a restore", func(t *testing.T) {
		backup := createTable(t, p.URL())
		backendtest.Acquire(t, driver.Open(t, backup), "k")

		url, table := d.withoutKey(t)
		s := driver.Open(t, url)
		backendtest.Refuses(t, s, backendtest.Permanent, "is empty and has no unique index.*restore")
		if _, _, err := s.(backends.Creator).CreateIf(t.Context(), "k/new", nil, backends.Item{Name: "p/all"}); err == nil {
			t.Error("CreateIf wrote to the empty table")
		}
		backendtest.Findings(t, s, "^failed index: ")

		// A run that read the empty table sends its write after the rows have arrived.
		p.Exec("INSERT INTO " + table + " SELECT * FROM " + tableOf(backup))
		if err := swap(t, s, "k/k", ""); !errors.Is(err, backends.ErrConflict) {
			t.Errorf("creating a restored document gives %v, want a conflict", err)
		}

		p.Exec("ALTER TABLE " + table + " ADD PRIMARY KEY (name)")
		if n := p.Value("SELECT count(*) FROM " + table); n != "1" {
			t.Errorf("the table has %s rows, want only the restored one", n)
		}
	})

	// New keys, stop requests and archives all create documents. The last of these writes are
	// prepared statements.
	t.Run("with rows", func(t *testing.T) {
		url, table := d.withoutKey(t)
		p.Exec("INSERT INTO " + table + " VALUES ('x/old', '1', '{}')")
		proxy := testserver.StartProxy(t, p.Addr())
		s := driver.Open(t, strings.Replace(url, p.Addr(), proxy.Addr(), 1))

		for i := range 40 {
			testutil.Check(t, swap(t, s, "c/k/"+strings.Repeat("1", i+1), ""))
		}
		if n := proxy.Accepted(); n != 1 {
			t.Errorf("the writes needed %d connections, want 1", n)
		}
		for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
			backendtest.Release(t, backendtest.Acquire(t, s, key))
		}
	})
}
