package sqldb_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func testMySQLTables(t *testing.T, m *testserver.MariaDB) {
	for _, name := range []string{"lock", "Jobs", "1e5"} {
		backendtest.Acquire(t, driver.Init(t, m.URL()+"?table="+name), "k")
	}

	m.Exec("CREATE TABLE earlier (job_name VARBINARY(255), instance_id VARBINARY(64))")
	if err := backendtest.Try(t.Context(), driver.Open(t, m.URL()+"?table=earlier"), "k"); !errors.Is(err, backends.ErrVersion) {
		t.Errorf("the table of layout 0 gives %v", err)
	}
}

// Each of two roles has its own schema, which comes first in that role's search path.
func testSchemas(t *testing.T, p *testserver.Postgres) {
	for _, role := range []string{"billing", "shop"} {
		p.Exec(fmt.Sprintf("CREATE ROLE %s SUPERUSER LOGIN PASSWORD 'pw'; CREATE SCHEMA AUTHORIZATION %[1]s", role))
	}
	billing, shop := p.URLFor("billing", "pw"), p.URLFor("shop", "pw")
	sharesTheLock := func(url string) {
		t.Helper()
		if err := backendtest.Try(t.Context(), driver.Init(t, url), "k"); !errors.As(err, new(*backends.HeldError)) {
			t.Errorf("%s: %v", url, err)
		}
	}

	backendtest.Acquire(t, driver.Init(t, p.URL()+"?table=common"), "k")
	sharesTheLock(shop + "?table=common")

	first, second := driver.Init(t, billing), driver.Open(t, shop)
	backendtest.Acquire(t, first, "k")
	backendtest.Refuses(t, second, backendtest.Permanent, "add table=billing.lockrun")
	backendtest.Fails(t, second.(backends.Initer).Init(t.Context()), backendtest.Permanent, "add table=billing.lockrun")

	for _, query := range []string{"table=billing.lockrun", "schema=billing", "currentSchema=billing", "options=-csearch_path%3Dbilling"} {
		sharesTheLock(shop + "?" + query)
	}

	backendtest.Findings(t, driver.Init(t, shop+"?table=shop.lockrun"), "^$")
	backendtest.Findings(t, first, "^advice schema: billing; .* also exists in shop.* might not see this user's locks")

	scope, err := first.(backends.Scoped).Scope(t.Context())
	if err != nil || !strings.HasSuffix(scope, "database lockrun, schema billing, table lockrun") {
		t.Errorf("the scope is %s, %v", scope, err)
	}
}

// With a job's privileges, Doctor checks everything except free disk space, leaves no documents
// behind, and detects a fault that only a real write reveals.
func (d *database) testDoctor(t *testing.T) {
	table := createTable(t, d.url)
	s := driver.OpenWith(t, d.as(table, "clerk"), backends.Options{ReadOnly: true})

	for _, c := range s.(backends.Doctor).Doctor(t.Context()) {
		if !c.OK || c.Cause == "" || strings.HasPrefix(c.Cause, "not checked") {
			t.Errorf("%+v", c)
		}
	}
	if left, err := s.List(t.Context(), "doctor/"); len(left) > 0 || err != nil {
		t.Errorf("doctor left %q, %v", left, err)
	}

	d.exec("ALTER TABLE " + tableOf(table) + " ADD CHECK (name = 'none')")
	backendtest.Findings(t, s, "^failed writing")
}
