package dial

import (
	"context"
	"net"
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
