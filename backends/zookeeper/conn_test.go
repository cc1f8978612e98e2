package zookeeper

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// silent dials servers that never answer, and notes when.
type silent chan time.Time

func (s silent) DialContext(context.Context, string, string) (net.Conn, error) {
	a, b := net.Pipe()
	go io.Copy(io.Discard, b)
	s <- time.Now()
	return a, nil
}

// A request without an answer is repeated on a new connection after half the time.
func TestSilentServer(t *testing.T) {
	hello := make([]byte, 4, 1000)
	synctest.Test(t, func(t *testing.T) {
		c, dialled := newClient([]string{"h"}, nil, func() []byte { return hello }, 4*time.Second), make(silent, 10)
		c.dialer = dialled
		_, _ = c.ask(t.Context(), request{op: opClose})
		if first, second := <-dialled, <-dialled; second.Sub(first) != 2*time.Second {
			t.Errorf("it dialled again after %v", second.Sub(first))
		}
	})
	// All connections begin with the same greeting, and must not write behind it at the same place.
	if hello[:8][7] != 0 || hello[:12][11] != 0 {
		t.Errorf("somebody wrote behind the greeting: %v", hello[:20])
	}
}
