package backendtest

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/lease"
)

// Driver is the Open function of a store of type S.
type Driver[S backends.Store] func(*backends.URL, backends.Options) (backends.Store, error)

// Open opens a store, and closes it when the test ends. The store's timeout is an hour, so in
// practice only a call's context limits it.
func (d Driver[S]) Open(t *testing.T, url string) S {
	t.Helper()
	return d.OpenWith(t, url, backends.Options{Timeout: time.Hour, Connections: connections})
}

// OpenWith is like [Driver.Open], but with the given options.
func (d Driver[S]) OpenWith(t *testing.T, url string, o backends.Options) S {
	t.Helper()
	u, err := backends.ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	s, err := d(u, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s.(S)
}

// Opener returns a function that opens the store at url.
func (d Driver[S]) Opener(t *testing.T, url string) Opener {
	return func() backends.Store { return d.Open(t, url) }
}

// Init opens a store like [Driver.Open], and initialises it as lockrun init does.
func (d Driver[S]) Init(t *testing.T, url string) S {
	t.Helper()
	s := d.Open(t, url)
	if err := any(s).(backends.Initer).Init(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// Within returns a context that times out after d.
func Within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// Until returns a context that is cancelled once happened returns true, or after a minute.
func Until(t *testing.T, happened func() bool) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	go func() {
		defer cancel()
		for !happened() && retry.Sleep(ctx, 5*time.Millisecond) {
		}
	}()
	return ctx
}

// Await polls until happened returns true, and fails the test after a minute. what describes the
// event in the failure message.
func Await(t *testing.T, what string, happened func() bool) {
	t.Helper()
	for ctx := Within(t, waitLimit); !happened(); {
		if !retry.Sleep(ctx, 5*time.Millisecond) {
			t.Fatalf("waited %v for %s", waitLimit, what)
		}
	}
}

// Request returns a request for key with a new owner.
func Request(key string) backends.Request {
	return backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "host", TTL: time.Hour, Slots: 1}
}

// Try requests a lease without retrying, and returns the error.
func Try(ctx context.Context, s backends.Store, key string) error {
	_, err := lease.New(s, backends.Options{}).Acquire(ctx, Request(key))
	return err
}

// Acquire acquires a lease or fails the test. Like a real run, it retries while the result is
// unknown.
func Acquire(t *testing.T, s backends.Store, key string) (l backends.Lease) {
	t.Helper()
	ctx, b, r := Within(t, waitLimit), lease.New(s, backends.Options{}), Request(key)
	if err := retry.UntilAnswered(ctx, func() (err error) { l, err = b.Acquire(ctx, r); return err }); err != nil {
		t.Fatal(err)
	}
	return l
}

// beat renews a lease like a heartbeat, retrying while the result is unknown.
func beat(t *testing.T, l backends.Lease) error {
	return retry.UntilAnswered(Within(t, waitLimit), func() error { return l.Renew(Within(t, 2*time.Second), time.Hour) })
}

// Renew checks that the lease can still be renewed.
func Renew(t *testing.T, l backends.Lease) {
	t.Helper()
	if err := beat(t, l); err != nil {
		t.Errorf("Renew = %v", err)
	}
}

// Release releases the lease with a successful outcome.
func Release(t *testing.T, l backends.Lease) {
	t.Helper()
	if err := l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
		t.Errorf("Release = %v", err)
	}
}

// Sees checks that lockrun status would list n keys. It retries after temporary errors.
func Sees(t *testing.T, s backends.Store, n int) {
	t.Helper()
	var all []backends.State
	ctx, b := Within(t, waitLimit), lease.New(s, backends.Options{})
	err := retry.UntilAnswered(ctx, func() (err error) { all, err = b.Status(ctx); return err })
	if err != nil || len(all) != n {
		t.Errorf("Status = %+v, %v; want %d keys", all, err, n)
	}
}

// Answering starts a TCP server that sends text on each connection and never responds again. It
// returns the server's address.
func Answering(t *testing.T, text string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				_, _ = io.WriteString(c, text)
				_, _ = io.Copy(io.Discard, c)
			}()
		}
	}()
	return l.Addr().String()
}

// AnsweringHTTP starts an HTTP server that responds to every request with status and body. It
// returns the server's address.
func AnsweringHTTP(t *testing.T, status int, body string) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}
