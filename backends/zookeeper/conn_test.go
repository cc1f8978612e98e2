package zookeeper

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// silentDialer connects to servers that never respond, and records the time of each dial.
type silentDialer chan time.Time

func (s silentDialer) DialContext(context.Context, string, string) (net.Conn, error) {
	a, b := net.Pipe()
	go io.Copy(io.Discard, b)
	s <- time.Now()
	return a, nil
}

// A request without a response is retried on a new connection after half the timeout.
func TestSilentServer(t *testing.T) {
	hello := make([]byte, 4, 1000)
	synctest.Test(t, func(t *testing.T) {
		c, dialled := newClient([]string{"h"}, nil, func() []byte { return hello }, 4*time.Second), make(silentDialer, 10)
		c.dialer = dialled
		_, _ = c.roundTrip(t.Context(), request{op: opClose})
		if first, second := <-dialled, <-dialled; second.Sub(first) != 2*time.Second {
			t.Errorf("the client redialled after %v, want 2s", second.Sub(first))
		}
	})
	// All connections share the greeting's slice, so none may append to its backing array.
	if hello[:8][7] != 0 || hello[:12][11] != 0 {
		t.Errorf("a connection appended to the shared greeting: %v", hello[:20])
	}
}
