package dial

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

type countedConn struct {
	net.Conn
	open *atomic.Int32
}

func (c countedConn) Close() error { c.open.Add(-1); return nil }

// Each fake address is the time that a connection to it takes, or "refused".
func TestAddressRace(t *testing.T) {
	for addrs, want := range map[string]string{
		"10ms 0s":         "10ms: 1 tried, 1 open, <nil>",
		"1m 1m 0s":        "600ms: 3 tried, 1 open, <nil>",
		"2s 1m":           "2s: 2 tried, 1 open, <nil>",
		"refused 0s":      "0s: 2 tried, 1 open, <nil>",
		"refused refused": "0s: 2 tried, 0 open, connection refused",
	} {
		synctest.Test(t, func(t *testing.T) {
			var tried, open atomic.Int32
			began := time.Now()

			_, err := race(t.Context(), "tcp", strings.Fields(addrs), func(_ context.Context, _, addr string) (net.Conn, error) {
				tried.Add(1)
				delay, err := time.ParseDuration(addr)
				if err != nil {
					return nil, syscall.ECONNREFUSED
				}

				time.Sleep(delay)
				open.Add(1)
				return countedConn{open: &open}, nil
			})
			took := time.Since(began)
			time.Sleep(time.Hour)

			if got := fmt.Sprintf("%v: %d tried, %d open, %v", took, tried.Load(), open.Load(), err); got != want {
				t.Errorf("%s: got %q, want %q", addrs, got, want)
			}
		})
	}
}

func TestAddressFamiliesAlternate(t *testing.T) {
	var ips []net.IPAddr
	for _, ip := range strings.Fields("::1 ::2 127.0.0.1 127.0.0.2 127.0.0.3") {
		ips = append(ips, net.IPAddr{IP: net.ParseIP(ip)})
	}

	if got := fmt.Sprint(alternateFamilies(ips)); got != "[{::1 } {127.0.0.1 } {::2 } {127.0.0.2 } {127.0.0.3 }]" {
		t.Error(got)
	}
}

func TestTraceReportsTheStepAtTheDeadline(t *testing.T) {
	for _, c := range []struct{ timedOut, retried Step }{{Lookup, Lookup}, {Login, Connect}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			var trace Trace
			end := trace.Begin(c.timedOut)
			time.Sleep(time.Second + time.Millisecond)
			end()
			trace.Begin(c.retried)

			if err := trace.Attribute(ctx, ctx.Err()); !FailedAt(c.timedOut, err) {
				t.Errorf("got %v, want a timeout of %v", err, c.timedOut)
			}
		})
	}
}
