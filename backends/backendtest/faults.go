package backendtest

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Helpers for faults that each store's tests must inject in their own way.

// Values for the permanent parameter of [Fails] and [Refuses]; see [backends.IsPermanent].
const (
	Permanent = true
	Temporary = false
)

// Fails checks that err is a [*backends.Error] with the given permanence, a remedy, and a one-line
// message that matches the regular expression pattern.
func Fails(t *testing.T, err error, permanent bool, pattern string) {
	t.Helper()
	var e *backends.Error
	if !errors.As(err, &e) || backends.IsRefusal(err) || e.Permanent != permanent || e.Remedy == "" ||
		strings.Contains(err.Error(), "\n") || !regexp.MustCompile(pattern).MatchString(err.Error()) {
		t.Errorf("got %v (permanent: %v), want %q (permanent: %v)", err, backends.IsPermanent(err), pattern, permanent)
	}
	t.Log(err) // go test -v lists the messages
}

// Refuses requests a lease from s, and checks the resulting error with [Fails].
func Refuses(t *testing.T, s backends.Store, permanent bool, pattern string) {
	t.Helper()
	Fails(t, Try(Within(t, waitLimit), s, "refused"), permanent, pattern)
}

// WrongAddresses checks the errors for a wrong host and a wrong port. The function at opens the
// store at the given address.
func WrongAddresses(t *testing.T, at func(addr string) backends.Store) {
	t.Helper()

	// Resolvers reject a host name with an empty label without sending a DNS query.
	Refuses(t, at("nowhere..invalid:9"), Temporary, "(DNS lookup of|cannot look up) nowhere..invalid.*; check the host")
	Refuses(t, at("127.0.0.1:1"), Temporary, "127.0.0.1:1.*connection refused; check the port")
	Fails(t, Try(Within(t, 200*time.Millisecond), at(Answering(t, "")), "k"), Temporary, "in time")
	err := Try(Within(t, time.Second), at(Answering(t, "SSH-2.0-OpenSSH_9.2\r\n")), "k")
	Fails(t, err, backends.IsPermanent(err), "; .*(port|address)")
}

// WrongURLs checks that open rejects invalid URLs. words maps each URL to a substring of the
// expected *backends.UsageError, or to "" if the URL must be accepted.
func WrongURLs(t *testing.T, open func(*backends.URL, backends.Options) (backends.Store, error), words map[string]string) {
	t.Helper()
	for raw, want := range words {
		u, err := backends.ParseURL(raw)
		if err == nil {
			_, err = open(u, backends.Options{})
		}
		if want == "" && err == nil {
			continue
		}
		if want == "" || !errors.As(err, new(*backends.UsageError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", raw, err, want)
		}
	}
}

// Foreign checks that a document written by another program causes an error and is left unchanged.
// The caller must have stored that document as k/foreign.
func Foreign(t *testing.T, s backends.Store) {
	t.Helper()
	before := load(t, s, "k/foreign")
	Fails(t, Try(Within(t, waitLimit), s, "foreign"), Permanent, "not written .*; use another")
	if after := load(t, s, "k/foreign"); !same(before, after) {
		t.Errorf("the foreign value %+v became %+v", before, after)
	}
}

// LosesData calls lose to erase the server's data. It checks that the holder's next renewal detects
// the lost lease, and that fencing tokens still increase.
func LosesData(t *testing.T, open Opener, lose func()) {
	t.Helper()
	first := Acquire(t, open(), "lost")
	lose()
	second := Acquire(t, open(), "lost")
	if second.Grant().Token <= first.Grant().Token {
		t.Errorf("token %d came after %d", second.Grant().Token, first.Grant().Token)
	}
	if err := beat(t, first); !errors.Is(err, backends.ErrLost) {
		t.Errorf("the first holder got %v", err)
	}
	Release(t, second)
}

// Freezer is a server that can stop responding without closing its connections.
type Freezer interface {
	Freeze()
	Thaw()
}

// Frozen checks that cancelling the context ends each call to a frozen server, whether or not the
// store has connected yet, and that a lease survives the freeze.
func Frozen(t *testing.T, open Opener, server Freezer) {
	t.Helper()
	held, released := Acquire(t, open(), "frozen"), Acquire(t, open(), "released")
	hanging := map[string]func(context.Context) error{
		"Renew":   func(ctx context.Context) error { return held.Renew(ctx, time.Minute) },
		"Release": func(ctx context.Context) error { return released.Release(ctx, backends.End{Outcome: backends.Failed}) },
	}
	for method := range methods(open()) {
		connected := open()
		load(t, connected, "k/none")
		for state, s := range map[string]backends.Store{" when connected": connected, " while connecting": open()} {
			hanging[method+state] = func(ctx context.Context) error { defer s.Close(); return methods(s)[method](ctx) }
		}
	}
	server.Freeze()
	// Use no deadline, to catch libraries that honour deadlines but ignore cancellation.
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(200*time.Millisecond, cancel)
	var all sync.WaitGroup
	for name, call := range hanging {
		all.Go(func() {
			began := time.Now()
			if err := call(ctx); err == nil || backends.IsRefusal(err) || errors.Is(err, backends.ErrConflict) || time.Since(began) > Promptly {
				t.Errorf("%s returned %v after %v", name, err, time.Since(began))
			}
		})
	}
	all.Wait()
	server.Thaw()
	Renew(t, held)
}

// methods returns a function to call each method of s that contacts the server.
func methods(s backends.Store) map[string]func(context.Context) error {
	all := map[string]func(context.Context) error{
		"Load":   func(ctx context.Context) error { _, _, err := s.Load(ctx, "k/none"); return err },
		"Swap":   func(ctx context.Context) error { _, _, err := s.Swap(ctx, "x/late", "", nil); return err },
		"List":   func(ctx context.Context) error { _, err := s.List(ctx, "k/"); return err },
		"Delete": func(ctx context.Context) error { return s.Delete(ctx, "k/none") },
	}
	if s, ok := s.(backends.Watcher); ok {
		all["Watch"] = func(ctx context.Context) error { return s.Watch(ctx, "k/none", "") }
	}
	if s, ok := s.(backends.Initer); ok {
		all["Init"] = s.Init
	}
	if s, ok := s.(backends.Doctor); ok {
		all["Doctor"] = func(ctx context.Context) error {
			if c := s.Doctor(ctx)[0]; !c.OK {
				return errors.New(c.Cause)
			}
			return nil
		}
	}
	return all
}

// Findings matches the regular expression pattern against the store's failed and advisory Doctor
// checks. Each check is a line such as "advice servers: cause; remedy" or "failed write: cause;
// remedy".
func Findings(t *testing.T, s backends.Store, pattern string) {
	t.Helper()
	var lines []string
	for _, c := range s.(backends.Doctor).Doctor(Within(t, waitLimit)) {
		if line := c.Check + ": " + c.Cause + "; " + c.Remedy; !c.OK {
			lines = append(lines, "failed "+line)
		} else if c.Remedy != "" {
			lines = append(lines, "advice "+line)
		}
	}
	if got := strings.Join(lines, "\n"); !regexp.MustCompile(pattern).MatchString(got) {
		t.Errorf("doctor found %q, want %q", got, pattern)
	}
}
