package backendtest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

// RunNetwork tests a store under network faults. The store must connect through the proxy p, and
// write is text that identifies a request that writes a document.
func RunNetwork(t *testing.T, p *testserver.Proxy, write string, fresh func(t *testing.T) Opener) {
	for name, f := range map[string]func(t *testing.T, p *testserver.Proxy, write string, open Opener){
		"a server that hangs holds nobody up":        testHanging,
		"after a lost answer the lease is our own":   testLostAnswer,
		"idle connections may be cut":                testIdle,
		"a lease costs a read and three writes":      testExchanges,
		"a server that is gone is named in one line": testGone,
	} {
		t.Run(name, func(t *testing.T) {
			defer p.Heal()
			f(t, p, write, fresh(t))
		})
	}

	SparesConnections(t, p, fresh(t))
}

// Reconnects runs the subset of [RunNetwork] that also applies to stores with a custom protocol.
func Reconnects(t *testing.T, p *testserver.Proxy, write string, open Opener) {
	testLostAnswer(t, p, write, open)
	testIdle(t, p, write, open)
	SparesConnections(t, p, open)
}

// testHanging checks that calls honour their deadlines if the server accepts connections but never
// responds.
func testHanging(t *testing.T, p *testserver.Proxy, _ string, open Opener) {
	used, unused := opened(t, open), opened(t, open)
	it := put(t, used, "k/x", "", "1")
	p.BlackHole()
	for name, s := range map[string]backends.Store{"a used connection": used, "a new one": unused} {
		for method, f := range map[string]func(ctx context.Context) error{
			"Load":   func(ctx context.Context) error { _, _, err := s.Load(ctx, "k/x", "k/y"); return err },
			"Swap":   func(ctx context.Context) error { _, _, err := s.Swap(ctx, "k/x", it.Version, nil); return err },
			"List":   func(ctx context.Context) error { _, err := s.List(ctx, "k/"); return err },
			"Delete": func(ctx context.Context) error { return s.Delete(ctx, "k/y") },
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			err := f(ctx)
			end, _ := ctx.Deadline()
			if cancel(); !errors.Is(err, context.DeadlineExceeded) || backends.IsRefusal(err) || time.Since(end) > Promptly {
				t.Errorf("%s on %s returned %v after its context had ended: %v", method, name, time.Since(end), err)
			}
		}
	}
}

// testGone checks that a refused connection causes a temporary error with a remedy and a one-line
// message.
func testGone(t *testing.T, p *testserver.Proxy, _ string, open Opener) {
	s := opened(t, open)
	p.Refuse()
	_, _, err := s.Load(t.Context(), "k/x")
	var known *backends.Error
	if !errors.As(err, &known) || known.Permanent || known.Remedy == "" || !strings.Contains(err.Error(), "refused") || strings.Contains(err.Error(), "\n") {
		t.Errorf("Load = %v", err)
	}
}

// testLostAnswer checks that a retried Acquire recognises its own lease after the response was
// lost.
func testLostAnswer(t *testing.T, p *testserver.Proxy, write string, open Opener) {
	b := lease.New(open(), backends.Options{})
	defer b.Close()
	r := Request("k")
	if _, err := b.Status(t.Context(), "k"); err != nil {
		t.Fatal(err)
	}
	for _, after := range []testserver.After{testserver.CloseIt, testserver.KeepOpen} {
		lost := p.LoseReply(write, after)
		l, err := b.Acquire(Until(t, lost), r)
		if err != nil && !backends.IsRefusal(err) {
			l, err = b.Acquire(t.Context(), r)
		}
		if err != nil || !lost() {
			t.Fatalf("Acquire = %v; the answer was lost: %v", err, lost())
		}
		Release(t, l)
		r = Request("k")
	}
	if all, err := b.History(t.Context(), backends.Query{Key: "k"}); err != nil || len(all) != 2 {
		t.Errorf("the history of two runs is %v, %v", all, err)
	}
}

// testIdle checks that renewals succeed after the server has closed the idle connections.
func testIdle(t *testing.T, p *testserver.Proxy, _ string, open Opener) {
	l := Acquire(t, opened(t, open), "idle")
	for range 10 {
		p.HangUp()
		if err := l.Renew(t.Context(), time.Minute); err != nil {
			t.Error(err)
		}
	}
}

func testExchanges(t *testing.T, p *testserver.Proxy, _ string, open Opener) {
	a, b := lease.New(open(), backends.Options{}), lease.New(open(), backends.Options{})
	defer a.Close()
	defer b.Close()
	count := func(what string, want int, f func() error) {
		t.Helper()
		before := p.Requests()
		if err := f(); err != nil && !backends.IsRefusal(err) {
			t.Fatal(err)
		}
		if n := p.Requests() - before; n != want {
			t.Errorf("%s took %d exchanges, want %d", what, n, want)
		}
	}
	var l backends.Lease
	take := func(from backends.Backend) func() error {
		return func() (err error) { l, err = from.Acquire(t.Context(), Request("k")); return err }
	}
	if err := take(a)(); err != nil { // a store may probe its server before the first lease
		t.Fatal(err)
	}
	release := func() error { return l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}) }
	if err := release(); err != nil {
		t.Fatal(err)
	}

	store := open()
	defer store.Close()
	// read is the number of round trips needed to load a key and the pause rules: 2 if the store
	// reads documents sequentially, and otherwise 1.
	read := 0
	for range 2 { // the first Load may also authenticate
		before := p.Requests()
		if _, _, err := store.Load(t.Context(), "k/k", "p/all"); err != nil {
			t.Fatal(err)
		}
		read = min(p.Requests()-before, 2)
	}

	count("acquire", read+1, take(a))
	held := l
	count("a skip", read, take(b))
	l = held
	count("renew", 1, func() error { return l.Renew(t.Context(), time.Minute) })
	count("release", 1, release)
}
