package dial

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The second name server responds immediately, but with the address of a different host.
func TestASlowButResponsiveNameServerStaysPreferred(t *testing.T) {
	for name, c := range map[string]struct {
		searchDomains  int
		delay, timeout time.Duration
	}{
		"several search domains": {4, time.Second, 5 * time.Second},
		"options timeout:10":     {1, 8 * time.Second, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(lookupLimit)

			r := &resolver{query: func(ctx context.Context, _ string, permit func(context.Context, string) bool) ([]net.IPAddr, error) {
				for range c.searchDomains {
					ctx, responded := context.WithTimeout(ctx, c.timeout)
					if !permit(ctx, "first") {
						responded()
						return []net.IPAddr{{IP: net.ParseIP("::2")}}, nil
					}
					time.Sleep(c.delay)
					responded()
				}
				return []net.IPAddr{{IP: net.IPv6loopback}}, nil
			}}

			if ips, err := r.resolve(t.Context(), "db"); err != nil || !ips[0].IP.IsLoopback() {
				t.Errorf("%s: got %v, %v, want the address from the first server", name, ips, err)
			}
		})
	}
}

// Go's resolver waits for the first name server again for each search domain.
func TestAShortResolverTimeoutDoesNotDelayTheFailover(t *testing.T) {
	const searchDomains = 5

	for _, timeout := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(lookupLimit)

			r := &resolver{query: func(ctx context.Context, _ string, permit func(context.Context, string) bool) ([]net.IPAddr, error) {
				for range searchDomains {
					ctx, cancel := context.WithTimeout(ctx, timeout)
					if permit(ctx, "first") {
						<-ctx.Done()
					}
					cancel()
				}
				return []net.IPAddr{{IP: net.IPv6loopback}}, nil
			}}

			began := time.Now()
			if _, err := r.resolve(t.Context(), "db"); err != nil || time.Since(began) != failoverDelay {
				t.Errorf("timeout %v: got %v after %v", timeout, err, time.Since(began))
			}
		})
	}
}

func TestOneTimeoutDoesNotDemoteAResponsiveNameServer(t *testing.T) {
	const searchDomains = 5

	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(lookupLimit)

		var requests atomic.Int32
		r := &resolver{query: func(ctx context.Context, _ string, permit func(context.Context, string) bool) ([]net.IPAddr, error) {
			for range searchDomains {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				switch {
				case !permit(ctx, "first"):
					cancel()
					return []net.IPAddr{{IP: net.ParseIP("::2")}}, nil
				case requests.Add(1) == 1: // the packet is lost
					<-ctx.Done()
				default:
					time.Sleep(800 * time.Millisecond)
				}
				cancel()
			}
			return []net.IPAddr{{IP: net.IPv6loopback}}, nil
		}}

		if ips, err := r.resolve(t.Context(), "db"); err != nil || !ips[0].IP.IsLoopback() {
			t.Errorf("got %v, %v, want the address from the first server", ips, err)
		}
	})
}

// Each query goes to another name server, and only the first query gets no response.
func TestRotatingNameServersHaveNoPriority(t *testing.T) {
	for options, want := range map[string]time.Duration{
		"options ndots:2 rotate": retryDelay,
		"# options rotate":       failoverDelay,
	} {
		configFile := filepath.Join(t.TempDir(), "resolv.conf")
		if err := os.WriteFile(configFile, []byte("search rotate\n\n"+options), 0o600); err != nil {
			t.Fatal(err)
		}

		synctest.Test(t, func(t *testing.T) {
			var servers atomic.Int32
			query := func(ctx context.Context, _ string, permit func(context.Context, string) bool) ([]net.IPAddr, error) {
				ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
				defer cancel()

				if server := servers.Add(1); permit(ctx, fmt.Sprint(server)) && server == 1 {
					<-ctx.Done()
				}
				return []net.IPAddr{{IP: net.IPv6loopback}}, nil
			}

			r, began := &resolver{query: query, configFile: configFile}, time.Now()
			if _, err := r.resolve(t.Context(), "db"); err != nil || time.Since(began) != want {
				t.Errorf("%s: got %v after %v, want success after %v", options, err, time.Since(began), want)
			}
		})
	}
}
