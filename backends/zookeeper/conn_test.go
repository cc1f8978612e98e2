package zookeeper

import (
	"context"
	"io"
	"net"
	"testing"
	"time"
)

type pipes struct{ other chan net.Conn }

func (p pipes) DialContext(context.Context, string, string) (net.Conn, error) {
	a, b := net.Pipe()
	p.other <- b
	return a, nil
}

// Several connections begin with the same greeting, and must not write behind it at the same place.
func TestConnectionsShareNoBytes(t *testing.T) {
	hello := make([]byte, 4, 1000)
	p := pipes{make(chan net.Conn, 2)}
	for range 2 {
		c := connect(p, "h", hello, func() {})
		go io.Copy(io.Discard, <-p.other)
		_, _ = c.ask(t.Context(), 50*time.Millisecond, []request{{op: opClose}})
		<-c.gone
	}
	if hello[:8][7] != 0 || hello[:12][11] != 0 {
		t.Errorf("somebody wrote behind the greeting: %v", hello[:20])
	}
}
