package zookeeper

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// client asks the servers, over one connection at a time.
type client struct {
	hosts    []string
	dialer   dialer
	hint     string // what else may be wrong if a server hangs up
	greeting []byte
	timeout  time.Duration
	ensemble atomic.Bool // there are several servers that may lead

	mu      sync.Mutex
	closed  bool
	next    int // of the hosts
	conn    *conn
	changed chan struct{} // see changes
}

// newClient begins with any of the hosts, so that not all clients crowd on the first one.
func newClient(hosts []string, config *tls.Config, greeting []byte, timeout time.Duration) *client {
	c := &client{hosts: hosts, dialer: &net.Dialer{}, hint: "need TLS (tls=true)", greeting: greeting, timeout: timeout,
		next: rand.N(len(hosts)), changed: make(chan struct{})}
	if config != nil {
		c.dialer, c.hint = &tls.Dialer{Config: config}, "have no TLS on this port (see its secureClientPort)"
	}
	return c
}

// Close ends the session, but does not wait for an answer.
func (c *client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.conn != nil {
		c.conn.end(errClosed)
		select {
		case <-c.conn.gone:
		case <-time.After(goodbye):
		}
	}
	return nil
}

// connection returns the current connection, or starts one to the next server.
func (c *client) connection() (*conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errClosed
	}
	if c.conn == nil || c.conn.life.Err() != nil {
		c.next++
		c.conn = connect(c.dialer, c.hosts[c.next%len(c.hosts)], c.greeting, c.wake)
	}
	return c.conn, nil
}

// ask sends requests as one batch. If a server does not answer in half the time, ask tries the next one, so a request may be
// carried out twice.
func (c *client) ask(ctx context.Context, requests ...request) ([]answer, error) {
	patience := c.timeout
	if end, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(end))
	}
	for try := 0; ; try++ {
		conn, err := c.connection()
		if err != nil {
			return nil, err
		}
		answers, err := conn.ask(ctx, patience/2, requests)
		switch {
		case err == nil: // only an ensemble has a leader epoch in its zxids
			c.ensemble.Store(answers[0].zxid>>32 > 0)
			return answers, nil
		case ctx.Err() != nil, try > len(c.hosts), err == errClosed:
			return nil, c.unreachable(ctx, conn.host, err)
		}
	}
}

// changes returns a channel that is closed when a watched node changes. It is also closed when the connection ends, since the
// server then forgets its watches.
func (c *client) changes() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *client) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.changed = make(chan struct{})
}
