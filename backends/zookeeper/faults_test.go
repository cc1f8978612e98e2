package zookeeper

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

// Each misconfiguration or fault is reported promptly, in one line with a remedy, and is never
// mistaken for a held lease.
func testErrors(t *testing.T, plain *testserver.ZooKeeper) {
	certs := testserver.NewCerts(t)
	secure := testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{TLS: certs})
	driver.Init(t, withLogin(plain.URL("/closed"), "me:right"))
	backendtest.Acquire(t, driver.Init(t, secure.URL("/x")), "k")
	at := func(url string) backends.Store { return driver.Open(t, url) }
	backendtest.WrongAddresses(t, func(addr string) backends.Store { return at("zookeeper://" + addr) })
	backendtest.Refuses(t, at("zookeeper://"+backendtest.Answering(t, "220 mail.example ESMTP")), backendtest.Temporary, "no ZooKeeper server")
	backendtest.Refuses(t, at("zookeeper://"+secure.Addr()), backendtest.Temporary, "tls=true")
	backendtest.Refuses(t, at(strings.Replace(secure.URL("/x"), secure.Addr(), plain.Addr(), 1)), backendtest.Temporary, "not use TLS on this port")
	backendtest.Refuses(t, at("zookeeper://"+secure.Addr()+"/x?ca="+testserver.NewCerts(t).File), backendtest.Permanent, "ca=FILE")
	backendtest.Refuses(t, at("zookeeper://"+secure.Addr()+"/x?ca="+certs.File), backendtest.Permanent, "check the cert")
	backendtest.Refuses(t, at(plain.URL("/nobody/made/this")), backendtest.Permanent, "run lockrun init")
	backendtest.Refuses(t, at(plain.URL("/closed")), backendtest.Permanent, "without authentication")
	backendtest.Refuses(t, at(withLogin(plain.URL("/closed"), "me:wrong")), backendtest.Permanent, "check the user name and password")

	s := driver.Init(t, plain.URL("/shared"))
	if _, err := s.roundTrip(t.Context(), create("/shared/k", false), create("/shared/k/foreign", false)); err != nil {
		t.Fatal(err)
	}
	backendtest.Foreign(t, s)

	ephemeral := create("/ephemeral", false) // cannot have children
	ephemeral.body[len(ephemeral.body)-1] = 1
	if _, err := s.roundTrip(t.Context(), ephemeral); err != nil {
		t.Fatal(err)
	}
	backendtest.Fails(t, driver.Open(t, plain.URL("/ephemeral")).Init(t.Context()), backendtest.Permanent, "error -108; check the path")
}

func TestWrongURLs(t *testing.T) {
	backendtest.WrongURLs(t, Open, map[string]string{"zookeeper:///x": "has no host", "zookeeper://h/a/../b": "the path", "zookeeper://me@h": "password_file"})
}

func TestInitPlanWithLogin(t *testing.T) {
	const want = "addauth digest USER:PASSWORD\ncreate /x \"\" auth::cdrwa\ncreate /x/clock \"\" auth::cdrwa\n"
	if got := driver.Open(t, "zookeeper://me:secret@h/x").InitPlan(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func testFrozenServer(t *testing.T, server *testserver.ZooKeeper) {
	if driver.Init(t, server.URL("/frozen")).Blur() != 0 {
		t.Error("Blur is not 0 for a single server")
	}
	backendtest.Frozen(t, driver.Opener(t, server.URL("/frozen")), server)
}

// A holder's next renewal detects that the server has lost the lease, even if another run has
// acquired it since.
func testLostData(t *testing.T, server *testserver.ZooKeeper) {
	conf, err := server.Word("conf")
	if err != nil {
		t.Fatal(err)
	}
	_, dataDir, _ := strings.Cut(conf, "dataDir=")
	dataDir, _, _ = strings.Cut(dataDir, "\n")
	reopen := func() backends.Store { return driver.Init(t, server.URL("/x")) }
	backendtest.LosesData(t, reopen, server.RestartEmpty)
	backup := t.TempDir()
	if err := os.CopyFS(backup, os.DirFS(dataDir)); err != nil {
		t.Fatal(err)
	}
	backendtest.LosesData(t, reopen, func() {
		server.Kill()
		if err := errors.Join(os.RemoveAll(dataDir), os.CopyFS(dataDir, os.DirFS(backup))); err != nil {
			t.Fatal(err)
		}
		server.Restart()
	})
}

// A response is lost, with or without its connection. The retry must recognise the effect of the
// first attempt.
func testLostResponses(t *testing.T, server *testserver.ZooKeeper) {
	proxy := testserver.StartProxy(t, server.Addr())
	driver.Init(t, server.URL("/answers"))
	s := driver.OpenWith(t, "zookeeper://"+proxy.Addr()+"/answers", backends.Options{Timeout: backends.DefaultTimeout})
	b := lease.New(s, backends.Options{})
	for _, after := range []testserver.After{testserver.KeepOpen, testserver.CloseIt} {
		var l backends.Lease
		for i, f := range []func() error{
			func() (err error) { l, err = b.Acquire(t.Context(), backendtest.Request("k")); return err },
			func() error { return l.Renew(t.Context(), time.Minute) },
			func() error { return l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}) },
		} {
			lost := proxy.LoseReply(`"lockrun":1`, after)
			if err := f(); err != nil || !lost() {
				t.Fatalf("step %d: %v; the response was lost: %v", i, err, lost())
			}
		}
		backendtest.Acquire(t, s, "k")
		lost := proxy.LoseReply(`"lockrun":1`, after)
		if broken, err := b.Break(backendtest.Within(t, 30*time.Second), "k", 0, "ann"); err != nil || len(broken) != 1 || !lost() {
			t.Errorf("unlock: %+v, %v", broken, err)
		}
		proxy.HangUp() // closes the idle connection
	}
	if all, err := b.History(t.Context(), backends.Query{}); err != nil || len(all) != 4 || all[1].Attempt != 2 {
		t.Errorf("%+v, %v", all, err)
	}
}

// The response to the next request must not be taken as confirmation of a write that got no
// response.
func testSkippedRequest(t *testing.T, server *testserver.ZooKeeper) {
	direct := driver.Init(t, server.URL("/skipped"))
	proxy := testserver.StartProxy(t, server.Addr())
	s := driver.OpenWith(t, "zookeeper://"+proxy.Addr()+"/skipped", backends.Options{Timeout: backends.DefaultTimeout})

	create := func(name string) {
		if _, _, err := s.Swap(t.Context(), name, "", []byte("data")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	create("k/before") // opens the connection and creates the directory

	var skipped sync.WaitGroup
	lost := proxy.LoseRequest("k/skipped", testserver.KeepOpen)
	skipped.Go(func() { create("k/skipped") })
	backendtest.Await(t, "the loss of the request", lost)

	create("k/next")
	skipped.Wait()

	items, _, err := direct.Load(t.Context(), "k/skipped", "k/next")
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range items {
		if string(item.Data) != "data" {
			t.Errorf("the write of %s was confirmed, but the server has %q", item.Name, item.Data)
		}
	}
}

// A user with only read permission can see the state of every key.
func testReader(t *testing.T, server *testserver.ZooKeeper) {
	s := driver.Init(t, strings.Replace(server.URL("/reader"), "://", "://me:secret@", 1))
	backendtest.Acquire(t, s, "k")
	for _, node := range []string{"/reader", "/reader/clock", "/reader/k", "/reader/k/k"} {
		acl := appendString(appendString(appendInt32(appendInt32(appendString(nil, node), 2), 31), "auth"), "")
		acl = appendInt32(appendString(appendString(appendInt32(acl, 1), "world"), "anyone"), anyVersion)
		if responses, err := s.roundTrip(t.Context(), request{op: 7, body: acl}); err != nil || responses[0].code != 0 {
			t.Fatal(responses, err)
		}
	}
	reader := lease.New(driver.OpenWith(t, server.URL("/reader"), backends.Options{ReadOnly: true}), backends.Options{})
	all, err := reader.Status(t.Context())
	if err != nil || len(all) != 1 || all[0].State != backends.Held || *all[0].ExpiresIn > time.Hour {
		t.Errorf("%+v, %v", all, err)
	}
	synctest.Test(t, func(t *testing.T) { // allows moving the host's clock
		time.Sleep(time.Until(all[0].AcquiredAt.Add(5 * time.Hour)))
		ahead := lease.New(driver.OpenWith(t, server.URL("/reader"), backends.Options{ReadOnly: true}), backends.Options{})
		if all, err := ahead.Status(t.Context(), "k"); err != nil || all[0].State != backends.Held {
			t.Errorf("a host whose clock is ahead sees %+v, %v", all, err)
		}
	})
	var e *backends.Error
	if _, err := reader.Acquire(t.Context(), backendtest.Request("k2")); !errors.As(err, &e) || !e.Permanent {
		t.Errorf("Acquire by a read-only user = %v, want a permanent error", err)
	}
}

// Renewals continue when the leader dies, and fail without a majority.
func TestEnsemble(t *testing.T) {
	t.Parallel()
	e := testserver.StartEnsemble(t, 3, testserver.ZooKeeperConfig{})
	s := driver.Init(t, e.URL("/x"))
	l := backendtest.Acquire(t, s, "k")
	if s.Blur() == 0 {
		t.Error("Blur is 0 for three servers, whose clocks may differ")
	}
	leader, _ := e.Roles()
	leader.Kill()
	backendtest.Renew(t, l)
	backendtest.Findings(t, s, `^advice servers: .*connection refused; .*$`)
	_, followers := e.Roles()
	followers[0].Freeze()
	if err := l.Renew(backendtest.Within(t, time.Second), time.Minute); err == nil || backends.IsRefusal(err) {
		t.Errorf("Renew with one of three servers = %v, want a store error", err)
	}
	for _, check := range s.Doctor(backendtest.Within(t, time.Second)) {
		if check.OK {
			t.Errorf("a check passed with only one of three servers: %+v", check)
		}
	}
}

// The client must ping, because the server closes the connection of an idle session and may be at
// its connection limit when the next heartbeat is due.
func testIdleSession(t *testing.T, server *testserver.ZooKeeper) {
	p := testserver.StartProxy(t, server.Addr())
	driver.Init(t, server.URL("/idle"))
	s := driver.Open(t, "zookeeper://"+p.Addr()+"/idle")
	s.greeting = func() []byte {
		hello := greeting("", "")
		binary.BigEndian.PutUint32(hello[16:], 1500) // the session's timeout

		return hello
	}
	backendtest.Sees(t, s, 0)

	before := p.Requests()
	backendtest.Await(t, "a ping", func() bool { return p.Requests() > before })
}
