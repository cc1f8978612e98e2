package sqldb_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// lonePrimary is a server without a replica, whose commits can be made to wait for one.
type lonePrimary struct {
	url           string
	stall, resume func()
	waiting       func() []string // the ids of the connections whose commits wait for a replica
	terminate     func(id string)
}

func lonePostgres(t *testing.T) lonePrimary {
	p := testserver.StartPostgres(t, testserver.PostgresConfig{})

	waitFor := func(names string) {
		p.Exec("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'")
		p.Exec("SELECT pg_reload_conf()")
	}
	stall := func() {
		waitFor("absent")
		backendtest.Await(t, "the setting to apply", func() bool { return p.Value("SHOW synchronous_standby_names") == "absent" })
		p.Exec("CHECKPOINT") // the checkpointer is the process that enables the wait
	}

	return lonePrimary{url: createTable(t, p.URL()), stall: stall, resume: func() { waitFor("") },
		waiting: func() []string {
			return strings.Fields(p.Value("SELECT string_agg(pid::text, ' ') FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
		},
		terminate: func(id string) { p.Exec("SELECT pg_terminate_backend(" + id + ", 60000)") },
	}
}

func loneMariaDB(t *testing.T, waitPoint string) (lonePrimary, *testserver.MariaDB) {
	m := testserver.StartMariaDB(t, testserver.MariaDBConfig{Args: []string{"--log-bin", "--server-id=1", "--binlog-format=ROW",
		"--rpl-semi-sync-master-timeout=4294967295", "--rpl-semi-sync-master-wait-point=" + waitPoint}})

	return lonePrimary{url: createTable(t, m.URL()),
		stall:  func() { m.Exec("SET GLOBAL rpl_semi_sync_master_enabled = ON") },
		resume: func() { m.Exec("SET GLOBAL rpl_semi_sync_master_enabled = OFF") },
		waiting: func() []string {
			return m.Values("SELECT id FROM information_schema.processlist WHERE state LIKE '%semi-sync ACK%' AND command = 'Query'")
		},
		terminate: func(id string) { m.Exec("KILL " + id) },
	}, m
}

func TestUnreplicatedWritesAreNotBelieved(t *testing.T) {
	t.Parallel()
	mariaDB, _ := loneMariaDB(t, "AFTER_SYNC")

	for name, p := range map[string]lonePrimary{"PostgreSQL": lonePostgres(t), "MariaDB": mariaDB} {
		t.Run(name+", write", p.testBrokenWrite)
		t.Run(name+", success", p.testSuccessFoundByReading)
	}
}

func TestSuccessIsRewrittenIfTheSettingsCannotBeRead(t *testing.T) {
	t.Parallel()
	p, m := loneMariaDB(t, "AFTER_SYNC")
	addr, _ := replacing(t, m.Addr(), "SHOW GLOBAL VARIABLES", "SHOW BROKEN VARIABLES")
	p.url = strings.Replace(p.url, m.Addr(), addr, 1)

	p.testSuccessFoundByReading(t)
}

// start calls do in the background. ended reports whether do has returned, and wait returns its
// error.
func start(do func() error) (ended func() bool, wait func() error) {
	result := make(chan error, 1)
	go func() { result <- do() }()

	return func() bool { return len(result) > 0 }, func() error { return <-result }
}

// terminateWaiter ends the connection whose commit is waiting, which makes that commit visible.
func (p lonePrimary) terminateWaiter(t *testing.T) (id string) {
	backendtest.Await(t, "a commit to wait", func() bool {
		id = strings.Join(p.waiting(), "")
		return id != ""
	})
	p.terminate(id)
	return id
}

// wantRewrite checks that an operation starts another commit instead of returning.
func (p lonePrimary) wantRewrite(t *testing.T, terminated string, ended func() bool) {
	backendtest.Await(t, "another commit to wait", func() bool {
		id := strings.Join(p.waiting(), "")
		return ended() || (id != "" && id != terminated)
	})
	if ended() {
		t.Error("the operation returned although no write was acknowledged")
	}
}

func (p lonePrimary) testBrokenWrite(t *testing.T) {
	s := driver.Open(t, p.url)
	is, _, err := s.Swap(t.Context(), "k/x", "", nil)
	testutil.Check(t, err)

	p.stall()
	ended, wait := start(func() (err error) {
		is, _, err = s.Swap(t.Context(), "k/x", is.Version, []byte("new"))
		return err
	})
	p.wantRewrite(t, p.terminateWaiter(t), ended)

	p.resume()
	testutil.Check(t, wait())
	if items, _, err := s.Load(t.Context(), "k/x"); err != nil || items[0].Version != is.Version || string(items[0].Data) != "new" {
		t.Errorf("the row is %+v, want version %s (%v)", items, is.Version, err)
	}
}

// abandonedRelease stalls replication, and gives up on a run id's release while its commit waits.
// The returned function retries the release.
func (p lonePrimary) abandonedRelease(t *testing.T) (retry func() error) {
	request := backendtest.Request("k")
	request.RunID = "1"
	l, err := lease.New(driver.Open(t, p.url), backends.Options{}).Acquire(t.Context(), request)
	testutil.Check(t, err)

	p.stall()
	success := backends.End{Outcome: backends.Succeeded}
	if l.Release(backendtest.Until(t, func() bool { return len(p.waiting()) > 0 }), success) == nil {
		t.Fatal("the release succeeded during the stall")
	}
	return func() error { return l.Release(backendtest.Within(t, time.Minute), success) }
}

func (p lonePrimary) testSuccessFoundByReading(t *testing.T) {
	retry := p.abandonedRelease(t)

	reader := driver.OpenWith(t, p.url, backends.Options{ReadOnly: true})
	var terminated string
	backendtest.Await(t, "the success to become visible", func() bool {
		for _, terminated = range p.waiting() { // PostgreSQL's wait may have been cancelled already
			p.terminate(terminated)
		}
		items, _, _ := reader.Load(t.Context(), "k/k")
		return bytes.Contains(items[0].Data, []byte(backends.Succeeded))
	})

	ended, wait := start(retry)
	p.wantRewrite(t, terminated, ended)

	p.resume()
	testutil.Check(t, wait())
}

// With this wait point, each rewrite would hang on a connection of its own.
func TestSuccessIsBelievedWithAfterCommit(t *testing.T) {
	t.Parallel()
	p, _ := loneMariaDB(t, "AFTER_COMMIT")

	testutil.Check(t, p.abandonedRelease(t)())
	if n := len(p.waiting()); n != 1 {
		t.Errorf("%d commits are waiting, want 1", n)
	}
}

func TestAbandonedWritesFreeTheirConnections(t *testing.T) {
	t.Parallel()
	p, m := loneMariaDB(t, "AFTER_SYNC")
	is, _, err := driver.Open(t, p.url).Swap(t.Context(), "k/x", "", nil)
	testutil.Check(t, err)

	writes := func() int {
		n, _ := strconv.Atoi(m.Values("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE '%SET version%' AND id <> CONNECTION_ID()")[0])
		return n
	}

	p.stall()
	for range 5 {
		s, before := driver.Open(t, p.url), writes()
		ctx, cancel := context.WithTimeout(backendtest.Until(t, func() bool { return writes() > before }), 5*time.Second)
		_, _, _ = s.Swap(ctx, "k/x", is.Version, nil)
		cancel()
		s.Close()
	}

	for began := time.Now(); writes() > 1; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 20*time.Second { // the default lock wait is 50 seconds
			t.Fatalf("%d writes still occupy a connection, want only the commit", writes())
		}
	}
}

func TestWriteOutlastsTheLockWait(t *testing.T) {
	t.Parallel()
	m := testserver.StartMariaDB(t, testserver.MariaDBConfig{})
	table := createTable(t, m.URL())
	s := driver.Open(t, table)
	is, _, err := s.Swap(t.Context(), "k/x", "", nil)
	testutil.Check(t, err)

	_, wait := start(func() error {
		m.Exec("BEGIN NOT ATOMIC START TRANSACTION; SELECT COUNT(*) INTO @n FROM " + tableOf(table) + " FOR UPDATE; DO SLEEP(5); COMMIT; END")
		return nil
	})
	backendtest.Await(t, "the rows to be locked", func() bool {
		return len(m.Values("SELECT id FROM information_schema.processlist WHERE state = 'User sleep'")) > 0
	})

	_, waitForInsert := start(func() error { return swap(t, s, "k/y", "") })
	testutil.Check(t, s.(backends.Initer).Init(t.Context()))
	testutil.Check(t, swap(t, s, "k/x", is.Version))
	testutil.Check(t, waitForInsert())
	testutil.Check(t, wait())
}

// replacing returns the address of a proxy that replaces text in requests with a string of the same
// length, and a function that returns the last request.
func replacing(t *testing.T, upstream, text, with string) (addr string, last func() string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Check(t, err)
	t.Cleanup(func() { listener.Close() })

	var request atomic.Value
	forward := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", upstream)
		if err != nil {
			return
		}
		defer server.Close()

		go func() { _, _ = io.Copy(client, server); client.Close() }()
		buf := make([]byte, 1<<20)
		for n, err := client.Read(buf); err == nil; n, err = client.Read(buf) {
			request.Store(string(buf[:n]))
			_, _ = server.Write(bytes.ReplaceAll(buf[:n], []byte(text), []byte(with)))
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go forward(client)
		}
	}()

	return listener.Addr().String(), func() string { return request.Load().(string) }
}

func TestRejectedSessionSettings(t *testing.T) {
	t.Parallel()
	m := testserver.StartMariaDB(t, testserver.MariaDBConfig{})

	for name, c := range map[string]struct{ text, with, kept string }{
		"unknown variable": {"innodb_lock_wait_timeout", "innodb_lock_wait_unknown", "wsrep_sync_wait"},
		"syntax error":     {"innodb_lock_wait_timeout", "innodb lock wait timeout", "wsrep_sync_wait"},
		"not permitted":    {"innodb_lock_wait_timeout", "@@session.innodb_version", "wsrep_sync_wait"},
		"no Galera":        {"wsrep_sync_wait", "wsrep_not_known", "innodb_lock_wait_timeout"},
	} {
		addr, last := replacing(t, m.Addr(), c.text, c.with)
		s := driver.Open(t, strings.Replace(createTable(t, m.URL()), m.Addr(), addr, 1))

		if err := swap(t, s, "k/x", ""); err != nil || !strings.Contains(last(), c.kept) {
			t.Errorf("%s: got %v after the request %q, which must set %s", name, err, last(), c.kept)
		}
		backendtest.Release(t, backendtest.Acquire(t, s, "k"))
	}
}
