package sqldb_test

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

const advisoryLocks = "SELECT string_agg(objid::text, ' ') FROM pg_locks WHERE locktype = 'advisory'"

// lockrun works behind PgBouncer, and does not alter a session that it shares with an application.
func TestPgBouncer(t *testing.T) {
	t.Parallel()
	bouncer := testserver.StartPgBouncer(t, testserver.StartPostgres(t, testserver.PostgresConfig{}))

	application, err := pgconn.Connect(t.Context(), bouncer.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer application.Close(t.Context())

	queryValue := func(query string) string {
		results, err := application.Exec(t.Context(), query).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		return string(results[0].Rows[0][0])
	}
	queryValue("SELECT pg_advisory_lock(42); LISTEN orders")

	s := driver.Open(t, createTable(t, bouncer.URL()))
	woken := make(chan error)
	go func() { woken <- s.(backends.Watcher).Watch(t.Context(), "k/k", "") }()

	held := backendtest.Acquire(t, s, "k")
	if err := <-woken; err != nil {
		t.Error(err)
	}
	backendtest.Renew(t, held)
	backendtest.Sees(t, s, 1)
	backendtest.Release(t, held)
	backendtest.Findings(t, s, "^$")

	if _, err := documents.ListFrom(t.Context(), s, "k/", "", 1); err != nil {
		t.Error(err)
	}

	testBusyConnection(t, bouncer.URL())

	for query, want := range map[string]string{
		"SELECT count(*) FROM pg_prepared_statements": "0",
		"SHOW enable_seqscan":                         "on",
		advisoryLocks:                                 "42",
		"SHOW enable_sort":                            "on",
		"SELECT string_agg(c, ' ') FROM pg_listening_channels() c": "orders",
	} {
		if got := queryValue(query); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}

	wrong := strings.Replace(bouncer.URL(), "secret", "wrong", 1)
	backendtest.Refuses(t, driver.Open(t, wrong), backendtest.Permanent, "check the user name and password")
}

// Without a pooler, a watcher listens for notifications.
func testWatchListens(t *testing.T, p *testserver.Postgres) {
	s := driver.Open(t, createTable(t, p.URL()))
	before := p.Value(advisoryLocks)

	woken := make(chan error)
	go func() { woken <- s.(backends.Watcher).Watch(t.Context(), "k/heard", "") }()
	backendtest.Await(t, "the watcher's lock", func() bool { return len(p.Value(advisoryLocks)) > len(before) })

	backendtest.Acquire(t, s, "heard")
	if err := <-woken; err != nil {
		t.Error(err)
	}
}

// Supabase's pooler rejects logins with SQLSTATE XX000, which in other contexts means that the
// transaction should be retried.
func TestRejectedLoginsAreRateLimited(t *testing.T) {
	t.Parallel()

	for message, permanent := range map[string]bool{"Tenant or user not found": true, "Max client connections reached": false} {
		answer, _ := (&pgproto3.ErrorResponse{Severity: "FATAL", Code: "XX000", Message: message}).Encode(nil)
		proxy := testserver.StartProxy(t, backendtest.Answering(t, string(answer)))
		s := driver.Open(t, "postgres://u@"+proxy.Addr()+"/db")

		ctx, began := backendtest.Within(t, 10*time.Second), time.Now()
		for range 5 {
			backendtest.Fails(t, backendtest.Try(ctx, s, "k"), permanent, message+".*pooler")
		}

		if most := 1 + int(time.Since(began)/time.Second); proxy.Accepted() > most {
			t.Errorf("%s: %d logins", message, proxy.Accepted())
		}
	}
}
