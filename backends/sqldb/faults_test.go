package sqldb_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// database is a MariaDB or PostgreSQL server, with the statements that differ between them.
type database struct {
	url, addr, socket string
	exec              func(statement string)
	server            backendtest.Freezer

	password        string // changes the password of the user clerk
	cut             string // terminates lockrun's connections
	level, readOnly string // set the defaults for new connections
}

// The users "clerk" and "reader" have the password "secret".
func TestMariaDBFaults(t *testing.T) {
	t.Parallel()
	m := testserver.StartMariaDB(t, testserver.MariaDBConfig{})
	d := &database{url: m.URL(), addr: m.Addr(), socket: m.Socket(), exec: m.Exec, server: m,
		password: "ALTER USER clerk IDENTIFIED BY '%s'",
		cut:      "KILL USER clerk", level: "SET GLOBAL TRANSACTION ISOLATION LEVEL %s", readOnly: "SET GLOBAL read_only = %s"}
	for user, privileges := range map[string]string{"clerk": "SELECT, INSERT, UPDATE, DELETE", "reader": "SELECT"} {
		d.exec("CREATE USER " + user + " IDENTIFIED BY 'secret'")
		d.exec("GRANT " + privileges + " ON lockrun.* TO " + user)
	}
	d.faults(t)
	testMySQLTables(t, m)

	table := createTable(t, d.url)
	backendtest.Findings(t, driver.Open(t, table), "^advice durability: innodb_flush_log_at_trx_commit=2; change")
	d.exec("ALTER USER reader ACCOUNT LOCK")
	backendtest.Refuses(t, driver.Open(t, d.as(table, "reader")), backendtest.Permanent, "unlock the account")
	d.exec("CREATE TRIGGER disk BEFORE INSERT ON " + tableOf(table) + " FOR EACH ROW SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1114")
	backendtest.Refuses(t, driver.Open(t, table), backendtest.Temporary, "server's disk")
}

func TestPostgresFaults(t *testing.T) {
	t.Parallel()
	p := testserver.StartPostgres(t, testserver.PostgresConfig{})
	d := &database{url: p.URL(), addr: p.Addr(), socket: p.Socket(), exec: p.Exec, server: p,
		password: "ALTER ROLE clerk PASSWORD '%s'",
		cut:      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'lockrun'",
		level:    "ALTER DATABASE lockrun SET default_transaction_isolation = '%s'", readOnly: "ALTER ROLE clerk SET default_transaction_read_only = %s"}
	for user, privileges := range map[string]string{"clerk": "SELECT, INSERT, UPDATE, DELETE", "reader": "SELECT"} {
		d.exec("CREATE ROLE " + user + " LOGIN PASSWORD 'secret'; ALTER DEFAULT PRIVILEGES GRANT " + privileges + " ON TABLES TO " + user)
	}
	testWatchWithoutNotification(t, p)
	testWatchListens(t, p)
	testSchemas(t, p)
	d.faults(t)

	d.exec("ALTER ROLE reader CONNECTION LIMIT 0")
	backendtest.Refuses(t, driver.Open(t, d.as(d.url, "reader")), backendtest.Temporary, "allow more connections")
	d.exec("CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE USING ERRCODE = TG_ARGV[0]; END'")
	for condition, want := range map[string]string{"disk_full": "server's disk", "lock_not_available": "end the transaction", "cannot_connect_now": "has started"} {
		table := createTable(t, d.url)
		d.exec("CREATE TRIGGER fail BEFORE INSERT ON " + tableOf(table) + " EXECUTE FUNCTION fail(" + condition + ")")
		backendtest.Refuses(t, driver.Open(t, table), backendtest.Temporary, want)
	}
}

func (d *database) faults(t *testing.T) {
	t.Run("errors", d.testErrors)
	t.Run("lost responses", d.testLostResponses)
	t.Run("round trips", d.testRoundTrips)
	t.Run("connections", d.testConnections)
	t.Run("snapshots", d.testSnapshots)
	t.Run("concurrent starts", d.testConcurrentStarts)
	t.Run("lost data", d.testLostData)
	t.Run("read-only", d.testReadOnly)
	t.Run("rotation", d.testRotation)
	t.Run("doctor", d.testDoctor)
	t.Run("index", d.testDoctorChecksTheIndex)
	t.Run("frozen", d.testFrozen)
}

func (d *database) as(raw, user string) string {
	u, _ := url.Parse(raw)
	u.User = url.UserPassword(user, "secret")
	return u.String()
}

func tableOf(raw string) string { return raw[strings.LastIndex(raw, "=")+1:] }

func swap(t *testing.T, s backends.Store, name, version string) error {
	_, _, err := s.Swap(backendtest.Within(t, time.Minute), name, version, []byte("{}"))
	return err
}

// Each error is reported in one line, with its cause and a remedy.
func (d *database) testErrors(t *testing.T) {
	table := createTable(t, d.url)
	at := func(addr string) string { return strings.Replace(table, d.addr, addr, 1) }
	foreign := newTable(d.url)
	name := tableOf(foreign)
	d.exec("CREATE TABLE " + name + " (name VARCHAR(99) PRIMARY KEY, version VARCHAR(99), data VARCHAR(99))")
	other := newTable(d.url)
	d.exec("CREATE TABLE " + tableOf(other) + " (job VARCHAR(99))")
	backendtest.WrongAddresses(t, func(addr string) backends.Store { return driver.Open(t, at(addr)) })
	for raw, want := range map[string]string{
		strings.Replace(table, "/lockrun?", "/absent?", 1):          "absent.*create the database",
		strings.Replace(d.as(table, "clerk"), "secret", "wrong", 1): "check the user name and password",
		d.as(table, "nobody"): "check the user name and password",
		d.as(table, "reader"): "grant the user",
		newTable(d.url):       "run lockrun init",
		foreign:               "the table " + name + " does not have lockrun's schema.*table unchanged",
		other:                 "does not have lockrun's schema",
		table + "&tls=true":   "does not offer TLS",
	} {
		backendtest.Refuses(t, driver.Open(t, raw), backendtest.Permanent, want)
	}
	backendtest.Findings(t, driver.Open(t, d.as(table, "reader")), "^failed writing: .*grant the user")
	d.exec("INSERT INTO " + tableOf(table) + " VALUES ('k/foreign', '1', '42')")
	backendtest.Foreign(t, driver.Open(t, table))
	if err := driver.Open(t, foreign).(backends.Initer).Init(t.Context()); err == nil {
		t.Error("Init accepted another program's table")
	}
	for what, raw := range map[string]string{"a user who may only SELECT": d.as(table, "reader"), "a Unix socket": table + "&socket=" + d.socket} {
		if _, _, err := driver.OpenWith(t, raw, backends.Options{ReadOnly: true}).Load(t.Context(), "k/x"); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func (d *database) testFrozen(t *testing.T) { backendtest.Frozen(t, fresh(t, d.url), d.server) }

// A request is retried if its connection closes before the response, and a closed idle connection
// causes no error.
func (d *database) testLostResponses(t *testing.T) {
	p := testserver.StartProxy(t, d.addr)
	table := createTable(t, d.url)
	s := driver.Open(t, d.as(strings.Replace(table, d.addr, p.Addr(), 1), "clerk"))
	is, _, err := s.Swap(t.Context(), "k/x", "", nil)
	for i, spoil := range []func(){
		func() { p.LoseReply("UPDATE", testserver.CloseIt) },
		func() { p.LoseRequest("UPDATE", testserver.CloseIt) },
		p.HangUp, p.Reset,
		func() { d.exec(d.cut) },
	} {
		if err == nil {
			spoil()
			is, _, err = s.Swap(t.Context(), "k/x", is.Version, nil)
		}
		if err != nil {
			t.Fatalf("%d: %v", i, err)
		}
	}
	lost := p.LoseReply("UPDATE", testserver.KeepOpen)
	direct := driver.Open(t, table)
	written := backendtest.Until(t, func() bool {
		items, _, err := direct.Load(t.Context(), "k/x")
		return err == nil && items[0].Version != is.Version && lost()
	})
	next, _, err := s.Swap(written, "k/x", is.Version, nil)
	if items, _, _ := s.Load(t.Context(), "k/x"); err == nil || errors.Is(err, backends.ErrConflict) || !lost() || items[0].Version != next.Version {
		t.Errorf("after a lost response: %v, %+v, want version %s", err, items, next.Version)
	}
}

// Each method must take one round trip. The first call of a process needs an extra one only to log
// in.
func (d *database) testRoundTrips(t *testing.T) {
	p := testserver.StartProxy(t, d.addr)
	s := driver.Open(t, strings.Replace(createTable(t, d.url), d.addr, p.Addr(), 1))
	const login = 1
	_, _, err := s.Load(t.Context(), "k/x", "k/y")
	if n := p.Requests(); err != nil || n != login+1 {
		t.Errorf("the first Load took %d round trips: %v", n, err)
	}
	if err := swap(t, s, "k/x", ""); err != nil || p.Requests() != login+2 {
		t.Errorf("a Swap took %d round trips: %v", p.Requests()-login-1, err)
	}
}

// At each isolation level, thirty hosts concurrently create the table and request the same lease.
// Exactly one must get it.
func (d *database) testConcurrentStarts(t *testing.T) {
	for _, level := range []string{"READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		d.exec(fmt.Sprintf(d.level, level))
		table := newTable(d.url)
		var won atomic.Int32
		var all sync.WaitGroup
		start := make(chan struct{})
		for range 30 {
			s := driver.Open(t, table)
			all.Go(func() {
				<-start
				err := cmp.Or(s.(backends.Initer).Init(t.Context()), backendtest.Try(t.Context(), s, "k"))
				if err == nil {
					won.Add(1)
				} else if !errors.As(err, new(*backends.HeldError)) {
					t.Errorf("%s: %v", level, err)
				}
			})
		}
		close(start)
		if all.Wait(); won.Load() != 1 {
			t.Errorf("%s: %d hosts got the lease, want 1", level, won.Load())
		}
	}
}

func (d *database) testLostData(t *testing.T) {
	table := createTable(t, d.url)
	backendtest.LosesData(t, driver.Opener(t, table), func() { d.exec("DELETE FROM " + tableOf(table)) })
}

// A read-only server causes a temporary error, and each request reconnects in case there is a new
// primary.
func (d *database) testReadOnly(t *testing.T) {
	table := createTable(t, d.url)
	p := testserver.StartProxy(t, d.addr)
	s := driver.Open(t, d.as(strings.Replace(table, d.addr, p.Addr(), 1), "clerk"))
	d.exec(fmt.Sprintf(d.readOnly, "ON"))
	before := p.Accepted()
	for range 2 {
		backendtest.Fails(t, swap(t, s, "k/x", ""), backendtest.Temporary, "primary")
	}
	if n := p.Accepted() - before; n != 2 {
		t.Errorf("got %d connections, want 2: without reconnecting, the store would not find a new primary", n)
	}
	if _, _, err := s.Load(t.Context(), "k/x"); err == nil || !strings.Contains(err.Error(), "primary") {
		t.Errorf("Load from a read-only server = %v, want an error, because stale data could skip a run", err)
	}
	d.exec(fmt.Sprintf(d.readOnly, "OFF"))
	if err := swap(t, s, "k/x", ""); err != nil {
		t.Error(err)
	}
}

func TestPostgresPromotion(t *testing.T) {
	t.Parallel()
	primary := testserver.StartPostgres(t, testserver.PostgresConfig{})
	table := createTable(t, primary.URL())
	if err := swap(t, driver.Open(t, table), "k/x", ""); err != nil {
		t.Fatal(err)
	}
	replica := testserver.StartPostgres(t, testserver.PostgresConfig{Of: primary})
	table = strings.Replace(table, primary.Addr(), replica.Addr(), 1)
	s := driver.Open(t, table)
	items, _, err := driver.OpenWith(t, table, backends.Options{ReadOnly: true}).Load(t.Context(), "k/x")
	if err != nil || items[0].Version == "" {
		t.Fatalf("the replica has %+v, %v", items, err)
	}
	backendtest.Fails(t, swap(t, s, "k/x", items[0].Version), backendtest.Temporary, "primary")

	both := strings.Replace(table, replica.Addr(), replica.Addr()+","+primary.Addr(), 1)
	held := backendtest.Acquire(t, driver.Open(t, both), "k")
	backendtest.Await(t, "the replica to have the lease", func() bool {
		return replica.Value("SELECT count(*) FROM "+tableOf(table)+" WHERE name = 'k/k'") == "1"
	})

	firstHangs := strings.Replace(both, replica.Addr(), backendtest.Answering(t, ""), 1)
	backendtest.Acquire(t, driver.OpenWith(t, firstHangs, backends.Options{Timeout: time.Second}), "other")

	primary.Kill()
	replica.Promote()
	backendtest.Renew(t, held)
	if err := swap(t, s, "k/x", items[0].Version); err != nil {
		t.Error(err)
	}
}

// A manual change sends no notification, so a watcher must also poll.
func testWatchWithoutNotification(t *testing.T, p *testserver.Postgres) {
	table := createTable(t, p.URL())
	s := driver.Open(t, table)
	is, _, err := s.Swap(t.Context(), "k/x", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	woken := make(chan error)
	go func() { woken <- s.(backends.Watcher).Watch(backendtest.Within(t, time.Minute), "k/x", is.Version) }()
	p.Exec("DELETE FROM " + tableOf(table))
	if err := <-woken; err != nil {
		t.Error(err)
	}
}

// The store's clock is not affected by the server's time zone, or by the repeated hour when
// daylight saving time ends.
func TestMariaDBClock(t *testing.T) {
	t.Parallel()
	fold := time.Date(2024, 10, 27, 0, 59, 59, 0, time.UTC)
	m := testserver.StartMariaDB(t, testserver.MariaDBConfig{Clock: fold, Env: []string{"TZ=Europe/Berlin"}})
	s := driver.Open(t, createTable(t, m.URL()))
	began := time.Now()
	for last := fold.Add(-time.Second); last.Before(fold.Add(2 * time.Second)); {
		_, now, err := s.Load(t.Context(), "k/x")
		if off := now.Sub(fold) - time.Since(began); err != nil || now.Before(last) || off.Abs() > time.Minute {
			t.Fatalf("%v after %v: %v", now, last, err)
		}
		last = now
	}
}

// Three nodes behave like one server, despite replication lag.
func TestGalera(t *testing.T) {
	t.Parallel()
	g := testserver.StartGalera(t, testserver.MariaDBConfig{})
	table := createTable(t, g.Nodes[0].URL())
	var node atomic.Int32
	open := func() backends.Store {
		return driver.Open(t, strings.Replace(table, g.Nodes[0].Addr(), g.Nodes[node.Add(1)%3].Addr(), 1))
	}
	all := []backends.Store{open(), open(), open()}
	version := ""
	for i := range 100 {
		is, _, err := all[i%3].Swap(t.Context(), "k/x", version, nil)
		if err != nil {
			t.Fatalf("%d: %v", i, err)
		}
		version = is.Version
	}
	backendtest.Contend(t, open, backendtest.Fight{})

	held := backendtest.Acquire(t, all[2], "held") // on the first node
	g.Nodes[1].Kill()
	backendtest.Renew(t, held)
	g.Nodes[0].Exec("SET GLOBAL wsrep_reject_queries = ALL") // simulates a node that has lost its quorum
	backendtest.Refuses(t, all[2], backendtest.Temporary, "cluster nodes that are down")
}
