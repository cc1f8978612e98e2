package dial

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const never = time.Hour

// refused is the response of a name server that makes the resolver continue with the next one.
const refused = "REFUSED"

// nameServer returns an address, refused, or "" for an unknown host, and how long the response
// takes.
type nameServer func() (ip string, delay time.Duration)

func responds(ip string, delay time.Duration) nameServer {
	return func() (string, time.Duration) { return ip, delay }
}

// changes behaves like before for one query, and like after from then on.
func changes(before, after nameServer) nameServer {
	var queried atomic.Bool
	return func() (string, time.Duration) {
		if queried.Swap(true) {
			return after()
		}
		return before()
	}
}

// useNameServers installs a resolver for simulated time. Like Go's, it gives each server five
// seconds.
func useNameServers(t *testing.T, servers ...nameServer) {
	system := names
	t.Cleanup(func() {
		time.Sleep(lookupLimit)
		names = system
	})

	names = &resolver{query: func(ctx context.Context, host string, permit func(context.Context, string) bool) ([]net.IPAddr, error) {
		for i, server := range servers {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			if !permit(ctx, fmt.Sprint(i)) {
				continue
			}

			ip, delay := server()
			select {
			case <-ctx.Done():
				continue
			case <-time.After(delay):
			}

			if ip == refused {
				cancel()
				continue
			}
			if ip == "" {
				return nil, &net.DNSError{Name: host, IsNotFound: true}
			}
			return []net.IPAddr{{IP: net.ParseIP(ip)}}, nil
		}
		return nil, &net.DNSError{Name: host, IsTimeout: true}
	}}
}

func wantLookup(t *testing.T, host, want string) {
	t.Helper()

	began, got := time.Now(), "error"
	if ips, err := names.resolve(t.Context(), host); err == nil {
		got = ips[0].String()
	}
	if got += " after " + time.Since(began).String(); got != want {
		t.Errorf("%s: %s, want %s", host, got, want)
	}
}

func TestConsecutiveLookups(t *testing.T) {
	one, two, dead := responds("::1", 0), responds("::2", 0), responds("", never)
	slow, refuses := responds("::1", 3*time.Second), responds(refused, 0)

	for name, c := range map[string]struct {
		first, second nameServer
		want          []string
	}{
		"a moved name":                   {changes(one, two), dead, []string{"::1 after 0s", "::2 after 0s"}},
		"a lost packet":                  {changes(dead, one), two, []string{"::1 after 400ms"}},
		"a dead first server":            {dead, two, []string{"::2 after 3.5s", "::2 after 0s"}},
		"a first server that dies":       {changes(one, dead), one, []string{"::1 after 0s", "::1 after 400ms"}},
		"split horizon, other address":   {changes(one, slow), two, []string{"::1 after 0s", "::1 after 3s"}},
		"split horizon, unknown host":    {responds("::1", 4*time.Second), responds("", 0), []string{"::1 after 4s"}},
		"a refused repeat":               {changes(slow, refuses), two, []string{"::1 after 3s"}},
		"a refused repeat, unknown host": {changes(slow, refuses), responds("", 0), []string{"::1 after 3s"}},
		"a refusal, then a lost packet":  {refuses, changes(dead, two), []string{"::2 after 400ms"}},
		"an unknown host":                {changes(responds("", 0), one), two, []string{"error after 0s", "::1 after 0s"}},
		"no stale address":               {changes(one, dead), dead, []string{"::1 after 0s", "error after 10s"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				useNameServers(t, c.first, c.second)
				for _, want := range c.want {
					wantLookup(t, "db", want)
				}
			})
		})
	}
}

func TestOnlyTheFirstHostWaitsForADeadNameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useNameServers(t, responds("", never), responds("::2", 0))
		wantLookup(t, "sentinel", "::2 after 3.5s")
		wantLookup(t, "primary", "::2 after 400ms")

		time.Sleep(5 * time.Second)
		wantLookup(t, "primary", "::2 after 400ms") // no longer cached
	})
}

func TestALookupOutlivesItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useNameServers(t, responds("::1", 3*time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		if _, err := (Dialer{}).DialContext(ctx, "tcp", "db:1"); !FailedAt(Lookup, err) || !IsTimeout(err) {
			t.Errorf("got %v, want a lookup timeout", err)
		}
		wantLookup(t, "db", "::1 after 1s")
	})
}

func TestAllowance(t *testing.T) {
	for _, c := range []struct {
		allowed     bool
		lookups     int // of four seconds each
		outer, want time.Duration
	}{
		{true, 0, never, 5 * time.Second},
		{true, 2, never, 13 * time.Second},
		{true, 9, never, 20 * time.Second},
		{true, 9, 7 * time.Second, 7 * time.Second},
		{false, 2, never, 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			useNameServers(t, responds("::1", 4*time.Second))
			began := time.Now()

			ctx, cancel := context.WithTimeout(t.Context(), c.outer)
			defer cancel()
			if c.allowed {
				ctx = WithAllowance(ctx)
			}
			ctx, cancel = WithTimeout(ctx, 5*time.Second)
			defer cancel()
			child, cancel := context.WithCancel(ctx)
			defer cancel()

			for i := range c.lookups {
				_, _ = names.resolve(child, fmt.Sprint("host", i))
			}
			<-child.Done()

			deadline, _ := child.Deadline()
			if time.Since(began) != c.want || deadline.Sub(began) != c.want || child.Err() != context.DeadlineExceeded {
				t.Errorf("%+v: %v after %v, deadline after %v", c, child.Err(), time.Since(began), deadline.Sub(began))
			}
		})
	}
}
