package zookeeper

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/hedge"
	"github.com/lockrun/lockrun/internal/storekit/dial"
)

// underWay is how many batches are sent at once. The server answers in order, so a renewal waits for all before it.
const underWay = 16

// client asks the servers, over one connection at a time.
type client struct {
	hosts    []string
	dialer   dialer
	hint     string        // what else may be wrong if a server hangs up
	greeting func() []byte // with the current password
	dialing  chan struct{} // full while somebody looks for a server
	timeout  time.Duration
	ensemble atomic.Bool // there are several servers that may lead
	turns    backends.Turns

	mu      sync.Mutex
	closed  bool
	next    int // the host to ask first; guarded by dialing
	conn    *conn
	changed chan struct{} // see changes
}

// newClient begins with any of the hosts, so that not all clients crowd on the first one.
func newClient(hosts []string, config *tls.Config, greeting func() []byte, timeout time.Duration) *client {
	c := &client{hosts: hosts, dialer: dial.Dialer{TLS: config}, hint: "requires TLS (tls=true)", greeting: greeting, timeout: timeout,
		next: rand.N(len(hosts)), changed: make(chan struct{}), dialing: make(chan struct{}, 1)}
	c.turns.Limit = underWay
	if config != nil {
		c.hint = "does not use TLS on this port (check secureClientPort in zoo.cfg)"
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

// current returns the connection, or nil if there is none.
func (c *client) current() (*conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.closed:
		return nil, errClosed
	case c.conn == nil, c.conn.life.Err() != nil:
		return nil, nil
	}

	return c.conn, nil
}

// reply is what one server made of a batch.
type reply struct {
	conn    *conn
	answers []answer
}

// ask sends requests as one batch. If a server does not answer in half the time, ask tries the others, so a request may be
// carried out twice.
func (c *client) ask(ctx context.Context, requests ...request) (answers []answer, err error) {
	patience := hedge.Patience(ctx, c.timeout)

	err = c.turns.Do(ctx, func() error {
		answers, err = c.askAny(ctx, patience, requests)
		return err
	})

	return answers, c.unreachable(ctx, strings.Join(c.hosts, ","), err)
}

func (c *client) askAny(ctx context.Context, patience time.Duration, requests []request) ([]answer, error) {
	const tries = 3

	var previous error
	for try := 1; ; try++ {
		r, err := c.askOnce(ctx, patience, requests)
		switch {
		case err == nil && try < tries && c.needsNewSession(r, requests):
			r.conn.end(io.EOF)
		case err == nil:
			c.ensemble.Store(r.answers[0].zxid>>32 > 0) // only an ensemble has a leader epoch in its zxids
			return r.answers, nil
		case previous != nil && dial.IsTimeout(err) && backends.Ended(ctx) != nil: // this attempt was cut short
			return nil, previous
		case ctx.Err() != nil, try == tries, backends.IsPermanent(err):
			return nil, err
		}

		if dial.IsTimeout(err) {
			previous = err
		}
	}
}

// needsNewSession reports whether a request was refused because of the server, the session or an outdated password.
func (c *client) needsNewSession(r reply, requests []request) bool {
	for i, a := range r.answers {
		no := a.code
		if requests[i].op == opMulti {
			no, _ = result(a)
		}

		switch {
		case no.isTemporary():
			return true
		case no == codeNoAuth:
			return !bytes.Equal(r.conn.hello, c.greeting())
		}
	}

	return false
}

func (c *client) askOnce(ctx context.Context, patience time.Duration, requests []request) (reply, error) {
	select {
	case c.dialing <- struct{}{}:
	case <-ctx.Done():
		return reply{}, c.unreachable(ctx, strings.Join(c.hosts, ","), ctx.Err())
	}

	conn, err := c.current()
	if conn == nil && err == nil {
		defer func() { <-c.dialing }()
		return c.dial(ctx, patience, requests)
	}

	<-c.dialing
	if err != nil {
		return reply{}, err
	}

	answers, err := conn.ask(ctx, patience, requests)

	return reply{conn: conn, answers: answers}, c.unreachable(ctx, conn.host, err)
}

// dial sends requests on new connections, and keeps the first one that is answered.
func (c *client) dial(ctx context.Context, patience time.Duration, requests []request) (reply, error) {
	c.next++
	first, hello := c.next, c.greeting()

	r, err := hedge.First(ctx, len(c.hosts), func(ctx context.Context, i int) (reply, error) {
		conn := connect(c.dialer, c.hosts[(first+i)%len(c.hosts)], hello, c.wake)

		answers, err := conn.ask(ctx, patience, requests)
		if err != nil {
			conn.end(err)
		}

		return reply{conn: conn, answers: answers}, c.unreachable(ctx, conn.host, err)
	}, func(late reply) { late.conn.end(errClosed) })
	if err != nil {
		return r, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.conn = r.conn
	if c.closed {
		c.conn.end(errClosed)
	}

	return r, nil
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
