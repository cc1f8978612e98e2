package sqldb_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lock"
)

func (d *database) testConnections(t *testing.T) {
	p := testserver.StartProxy(t, d.addr)
	backendtest.SparesConnections(t, p, driver.Opener(t, strings.Replace(createTable(t, d.url), d.addr, p.Addr(), 1)))
}

func TestPostgresAtItsLimit(t *testing.T) {
	t.Parallel()
	p := testserver.StartPostgres(t, testserver.PostgresConfig{
		Access: "host all all all trust", Args: []string{"-c", "max_connections=100"}}) // PostgreSQL's default
	p.Exec("CREATE ROLE clerk LOGIN; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO clerk")
	asClerk := func(t *testing.T) string { return strings.Replace(createTable(t, p.URL()), "postgres@", "clerk@", 1) }

	t.Run("a hundred jobs", func(t *testing.T) { testHundredJobs(t, asClerk(t)) })
	t.Run("a locked row", func(t *testing.T) { testLockedRow(t, p, createTable(t, p.URL())) })
	t.Run("one client", func(t *testing.T) { testOneClient(t, p, createTable(t, p.URL())) })
}

// Each job has its own store, as it would in its own process. Every job that has started must be
// able to renew its lease while it watches for a stop request.
func testHundredJobs(t *testing.T, url string) {
	var running []backends.Lease
	for i := range 100 {
		s := driver.Open(t, url)

		held, err := lease.New(s, backends.Options{}).Acquire(t.Context(), backendtest.Request(fmt.Sprint(i)))
		if err != nil {
			backendtest.Fails(t, err, backendtest.Temporary, "allow more connections")
			continue
		}

		running = append(running, held)
		go s.(backends.Watcher).Watch(t.Context(), fmt.Sprintf("c/%d/1", i), "")
	}
	if len(running) < 90 || len(running) == 100 {
		t.Fatalf("%d jobs have started, and the server has about 97 connections", len(running))
	}

	for _, held := range running {
		if err := held.Renew(limiter.ForRenewal(backendtest.Within(t, time.Minute)), time.Hour); err != nil {
			t.Fatal(err)
		}
	}
	for _, held := range running {
		backendtest.Release(t, held)
	}
}

// Requests that are blocked on a row lock leave a connection free for the renewal of another key.
func testLockedRow(t *testing.T, p *testserver.Postgres, url string) {
	s := driver.Open(t, url)
	held := backendtest.Acquire(t, s, "k")
	locked, _, err := s.Swap(t.Context(), "k/locked", "", nil)
	if err != nil {
		t.Fatal(err)
	}

	application, err := pgconn.Connect(t.Context(), p.URL())
	if err != nil {
		t.Fatal(err)
	}

	var crowd sync.WaitGroup
	defer crowd.Wait()
	defer application.Close(t.Context())

	_, err = application.Exec(t.Context(), "BEGIN; SELECT FROM "+tableOf(url)+" WHERE name = 'k/locked' FOR UPDATE").ReadAll()
	if err != nil {
		t.Fatal(err)
	}

	for range 30 {
		crowd.Go(func() { _, _, _ = s.Swap(t.Context(), locked.Name, locked.Version, nil) })
	}
	backendtest.Await(t, "the writers to block on the row lock", func() bool {
		return p.Value("SELECT count(*) >= 8 FROM pg_stat_activity WHERE wait_event_type = 'Lock'") == "t"
	})

	if err := held.Renew(limiter.ForRenewal(backendtest.Within(t, time.Minute)), time.Hour); err != nil {
		t.Error(err)
	}
}

// One client holds more leases concurrently than the server allows connections.
func testOneClient(t *testing.T, server *testserver.Postgres, url string) {
	p := testserver.StartProxy(t, server.Addr())
	client, err := lock.Open(sqldb.Open, strings.Replace(url, server.Addr(), p.Addr(), 1))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	const runs = 120
	var started, ended sync.WaitGroup
	started.Add(runs)

	for i := range runs {
		ended.Go(func() {
			arrive := sync.OnceFunc(started.Done)
			defer arrive()

			work := func(context.Context) error {
				arrive()
				started.Wait()
				return nil
			}
			if err := client.Run(t.Context(), fmt.Sprint(i), work, lock.TTL(time.Hour), lock.Wait(time.Minute)); err != nil {
				t.Error(err)
			}
		})
	}
	ended.Wait()

	if n := p.Accepted(); n > 10 {
		t.Errorf("the client made %d connections", n)
	}
}
