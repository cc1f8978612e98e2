package zookeeper

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testserver"
	"github.com/lockrun/lockrun/lease"
)

func wanted(key string) backends.Request {
	return backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "host", TTL: time.Minute, Slots: 1}
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// initialised opens a store after lockrun init.
func initialised(t *testing.T, url string) *Store {
	t.Helper()
	s := open(t, url, backends.Options{})
	if err := s.Init(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func acquire(t *testing.T, b backends.Backend) backends.Lease {
	t.Helper()
	l, err := b.Acquire(within(t, 30*time.Second), wanted("k"))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// listener takes connections, and says hello.
func listener(t *testing.T, hello string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte(hello))
		}
	}()
	return l.Addr().String()
}

// Whatever is wrong is told in one line with a remedy, soon, and is never taken for a lease that somebody else has.
func testErrors(t *testing.T, plain *testserver.ZooKeeper) {
	certs := testserver.NewCerts(t)
	secure := testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{TLS: certs})
	with := func(url, login string) string { return strings.Replace(url, "://", "://"+login+"@", 1) }
	initialised(t, with(plain.URL("/closed"), "me:right"))
	acquire(t, lease.New(initialised(t, secure.URL("/x")), backends.Options{}))
	for name, c := range map[string]struct {
		url       string
		permanent bool
		words     string
	}{
		"nobody listens":     {"zookeeper://127.0.0.1:1,127.0.0.1:2/x", false, "refused; check the port"},
		"nobody answers":     {"zookeeper://" + listener(t, "") + "/x", false, "does not answer in time"},
		"another protocol":   {"zookeeper://" + listener(t, "220 mail.example ESMTP") + "/x", false, "no ZooKeeper server"},
		"no such host":       {"zookeeper://nowhere.invalid/x", false, "cannot look up nowhere.invalid"},
		"plain to TLS":       {"zookeeper://" + secure.Addr() + "/x", false, "tls=true"},
		"TLS to plain":       {strings.Replace(secure.URL("/x"), secure.Addr(), plain.Addr(), 1), false, "no TLS on this port"},
		"another authority":  {"zookeeper://" + secure.Addr() + "/x?ca=" + testserver.NewCerts(t).File, true, "ca=FILE"},
		"no certificate":     {"zookeeper://" + secure.Addr() + "/x?ca=" + certs.File, true, "check cert"},
		"no chroot":          {plain.URL("/nobody/made/this"), true, "run lockrun init"},
		"no login":           {plain.URL("/closed"), true, "closed without a login"},
		"the wrong password": {with(plain.URL("/closed"), "me:wrong"), true, "check user and password"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := lease.New(open(t, c.url, backends.Options{}), backends.Options{})
			began := time.Now()
			_, err := b.Acquire(within(t, 2*time.Second), wanted("k"))
			var e *backends.Error
			if !errors.As(err, &e) || !strings.Contains(err.Error(), c.words) || e.Permanent != c.permanent || e.Remedy == "" || strings.ContainsAny(err.Error(), "\n") {
				t.Errorf("%v", err)
			}
			if d := time.Since(began); d > 3*time.Second {
				t.Errorf("it took %v", d)
			}
		})
	}
}

// All methods return soon after their context has ended, whatever the server does.
func testFrozenServer(t *testing.T, server *testserver.ZooKeeper) {
	s := initialised(t, server.URL("/frozen"))
	it, _, err := s.Swap(t.Context(), "k/x", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	if s.Blur() != 0 {
		t.Error("a single server has several clocks")
	}
	server.Freeze()
	for name, f := range map[string]func(ctx context.Context) error{
		"Load":   func(ctx context.Context) error { _, _, err := s.Load(ctx, "k/x"); return err },
		"Swap":   func(ctx context.Context) error { _, _, err := s.Swap(ctx, "k/x", it.Version, nil); return err },
		"Delete": func(ctx context.Context) error { return s.Delete(ctx, "k/none") },
		"List":   func(ctx context.Context) error { _, err := s.List(ctx, "k/"); return err },
		"Watch":  func(ctx context.Context) error { return s.Watch(ctx, "k/x", it.Version) },
		"Init":   s.Init,
		"Doctor": func(ctx context.Context) error { s.Doctor(ctx); return errClosed },
	} {
		began := time.Now()
		err := f(within(t, 100*time.Millisecond))
		if d := time.Since(began); err == nil || errors.Is(err, backends.ErrConflict) || d > time.Second {
			t.Errorf("%s = %v after %v", name, err, d)
		}
	}
	server.Thaw()
	if items, _, err := s.Load(within(t, 30*time.Second), "k/x"); err != nil || items[0].Version == "" {
		t.Errorf("%+v, %v", items, err)
	}
}

// A holder learns at its next beat that the server has forgotten the lease, whoever has it by now.
func testLostData(t *testing.T, server *testserver.ZooKeeper) {
	conf, err := server.Word("conf")
	if err != nil {
		t.Fatal(err)
	}
	_, folder, _ := strings.Cut(conf, "dataDir=")
	folder, _, _ = strings.Cut(folder, "\n")
	for name, forget := range map[string]func(backup string){
		"all": func(string) { server.RestartEmpty() },
		"what came after a backup": func(backup string) {
			server.Kill()
			if err := errors.Join(os.RemoveAll(folder), os.CopyFS(folder, os.DirFS(backup))); err != nil {
				t.Fatal(err)
			}
			server.Restart()
		},
	} {
		b := lease.New(initialised(t, server.URL("/x")), backends.Options{})
		if err := acquire(t, b).Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
			t.Fatal(err)
		}
		backup := t.TempDir()
		if err := os.CopyFS(backup, os.DirFS(folder)); err != nil {
			t.Fatal(err)
		}
		first := acquire(t, b)
		forget(backup)
		second := acquire(t, lease.New(initialised(t, server.URL("/x")), backends.Options{}))
		if second.Grant().Token <= first.Grant().Token {
			t.Errorf("%s: token %d after %d", name, second.Grant().Token, first.Grant().Token)
		}
		if err := first.Renew(within(t, 30*time.Second), time.Minute); !errors.Is(err, backends.ErrLost) {
			t.Errorf("%s: the first holder is told %v", name, err)
		}
		if err := second.Release(within(t, 30*time.Second), backends.End{Outcome: backends.Succeeded}); err != nil {
			t.Errorf("%s: the second holder is told %v", name, err)
		}
	}
}

// CNC-05 and CON-02: an answer is lost, with the connection or without. The next try finds what the first one did.
func testLostAnswers(t *testing.T, server *testserver.ZooKeeper) {
	proxy := testserver.StartProxy(t, server.Addr())
	initialised(t, server.URL("/answers"))
	b := lease.New(open(t, "zookeeper://"+proxy.Addr()+"/answers", backends.Options{}), backends.Options{})
	for _, after := range []testserver.After{testserver.KeepOpen, testserver.CloseIt} {
		var l backends.Lease
		for i, f := range []func() error{
			func() error { l = acquire(t, b); return nil },
			func() error { return l.Renew(within(t, 30*time.Second), time.Minute) },
			func() error { return l.Release(within(t, 30*time.Second), backends.End{Outcome: backends.Succeeded}) },
		} {
			lost, began := proxy.LoseReply(`"lockrun":1`, after), time.Now()
			if err := f(); err != nil || !lost() || time.Since(began) > 5*time.Second {
				t.Errorf("step %d: %v after %v; the answer was lost: %v", i, err, time.Since(began), lost())
			}
		}
		acquire(t, b)
		lost := proxy.LoseReply(`"lockrun":1`, after)
		if broken, err := b.Break(within(t, 30*time.Second), "k", 0, "ann"); err != nil || len(broken) != 1 || !lost() {
			t.Errorf("unlock: %+v, %v", broken, err)
		}
		proxy.HangUp() // CON-07: while nothing is asked
	}
	if all, err := b.History(t.Context(), backends.Query{}); err != nil || len(all) != 4 || all[1].Attempt != 2 {
		t.Errorf("%+v, %v", all, err)
	}
}

// Who may only read can look at everything.
func testReader(t *testing.T, server *testserver.ZooKeeper) {
	s := initialised(t, strings.Replace(server.URL("/reader"), "://", "://me:secret@", 1))
	acquire(t, lease.New(s, backends.Options{}))
	for _, node := range []string{"/reader", "/reader/clock", "/reader/k", "/reader/k/k"} {
		acl := text(text(number(number(text(nil, node), 2), 31), "auth"), "")
		acl = number(text(text(number(acl, 1), "world"), "anyone"), anyVersion)
		if answers, err := s.ask(t.Context(), request{7, acl}); err != nil || answers[0].code != 0 {
			t.Fatal(answers, err)
		}
	}
	reader := lease.New(open(t, server.URL("/reader"), backends.Options{ReadOnly: true}), backends.Options{})
	all, err := reader.Status(t.Context())
	if err != nil || len(all) != 1 || all[0].State != backends.Held || *all[0].ExpiresIn > time.Minute {
		t.Errorf("%+v, %v", all, err)
	}
	synctest.Test(t, func(t *testing.T) { // in here, the host's clock can be moved
		time.Sleep(time.Until(all[0].AcquiredAt.Add(5 * time.Hour)))
		ahead := lease.New(open(t, server.URL("/reader"), backends.Options{ReadOnly: true}), backends.Options{})
		if all, err := ahead.Status(t.Context(), "k"); err != nil || all[0].State != backends.Held {
			t.Errorf("a host whose clock is ahead sees %+v, %v", all, err)
		}
	})
	var e *backends.Error
	if _, err := reader.Acquire(t.Context(), wanted("k2")); !errors.As(err, &e) || !e.Permanent {
		t.Errorf("a reader acquires: %v", err)
	}
}

// An ensemble goes on when its leader dies, and stops without most of its servers.
func TestEnsemble(t *testing.T) {
	t.Parallel()
	e := testserver.StartEnsemble(t, 3, testserver.ZooKeeperConfig{})
	s := initialised(t, e.URL("/x"))
	b := lease.New(s, backends.Options{})
	l := acquire(t, b)
	if s.Blur() == 0 {
		t.Error("three servers have one clock")
	}
	e.Leader().Kill()
	if err := backends.UntilAnswered(within(t, 30*time.Second), func() error { return l.Renew(within(t, time.Second), time.Minute) }); err != nil {
		t.Error(err)
	}
	for _, check := range s.Doctor(t.Context()) {
		if !check.OK || (check.Check == "servers") != (check.Remedy != "") {
			t.Errorf("with two of three: %+v", check)
		}
	}
	e.Followers()[0].Freeze()
	if err := l.Renew(within(t, time.Second), time.Minute); err == nil || backends.Positive(err) {
		t.Errorf("one of three says %v", err)
	}
	for _, check := range s.Doctor(within(t, time.Second)) {
		if check.OK {
			t.Errorf("with one of three: %+v", check)
		}
	}
}
