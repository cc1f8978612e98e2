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
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// maxInFlight is the maximum number of outstanding batches. The server responds in order, so a
// renewal must wait for every batch sent before it.
const maxInFlight = 16

// client sends requests to the servers, over one connection at a time.
type client struct {
	hosts    []string
	dialer   dialer
	hint     string        // a possible TLS-related cause if a server closes the connection
	greeting func() []byte // builds the handshake with the current password
	dialing  chan struct{} // a lock, held while a goroutine is connecting
	timeout  time.Duration
	ensemble atomic.Bool // the server is part of an ensemble, so the leader can change
	turns    limiter.Turns

	mu      sync.Mutex
	closed  bool
	next    int // index of the host to try first; guarded by dialing
	conn    *conn
	changed chan struct{} // see changes
}

// newClient returns a client that starts at a random host, to spread clients over the servers.
func newClient(hosts []string, config *tls.Config, greeting func() []byte, timeout time.Duration) *client {
	c := &client{hosts: hosts, dialer: dial.Dialer{TLS: config}, hint: "requires TLS (tls=true)", greeting: greeting, timeout: timeout,
		next: rand.N(len(hosts)), changed: make(chan struct{}), dialing: make(chan struct{}, 1)}
	c.turns.Limit = maxInFlight
	if config != nil {
		c.hint = "does not use TLS on this port (check secureClientPort in zoo.cfg)"
	}
	return c
}

// Close ends the session without waiting for the server's response.
func (c *client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.conn != nil {
		c.conn.end(errClosed)
		select {
		case <-c.conn.gone:
		case <-time.After(closeTimeout):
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

// reply holds the responses to a batch, and the connection on which they arrived.
type reply struct {
	conn      *conn
	responses []response
}

// roundTrip sends requests as one batch and returns the responses. If a server does not respond
// within half the timeout, roundTrip tries the other servers, so a request may be executed twice.
func (c *client) roundTrip(ctx context.Context, requests ...request) (answers []response, err error) {
	patience := hedge.AttemptTimeout(ctx, c.timeout)

	err = c.turns.Do(ctx, func() error {
		answers, err = c.roundTripAny(ctx, patience, requests)
		return err
	})

	return answers, c.unreachable(ctx, strings.Join(c.hosts, ","), err)
}

func (c *client) roundTripAny(ctx context.Context, patience time.Duration, requests []request) ([]response, error) {
	const tries = 3

	var previous error
	for try := 1; ; try++ {
		r, err := c.roundTripOnce(ctx, patience, requests)
		switch {
		case err == nil && try < tries && c.needsNewSession(r, requests):
			r.conn.end(io.EOF)
		case err == nil:
			c.ensemble.Store(r.responses[0].zxid>>32 > 0) // only an ensemble has a leader epoch in its zxids
			return r.responses, nil
		case previous != nil && dial.IsTimeout(err) && retry.Ended(ctx) != nil: // this attempt was cut short
			return nil, previous
		case ctx.Err() != nil, try == tries, backends.IsPermanent(err):
			return nil, err
		}

		if dial.IsTimeout(err) {
			previous = err
		}
	}
}

// needsNewSession reports whether a request was refused because of the server, the session or an
// outdated password.
func (c *client) needsNewSession(r reply, requests []request) bool {
	for i, a := range r.responses {
		errCode := a.code
		if requests[i].op == opMulti {
			errCode, _ = result(a)
		}

		switch {
		case errCode.isTemporary():
			return true
		case errCode == codeNoAuth:
			return !bytes.Equal(r.conn.hello, c.greeting())
		}
	}

	return false
}

func (c *client) roundTripOnce(ctx context.Context, patience time.Duration, requests []request) (reply, error) {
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

	answers, err := conn.roundTrip(ctx, patience, requests)

	return reply{conn: conn, responses: answers}, c.unreachable(ctx, conn.host, err)
}

// dial sends the requests on new connections to the servers, and keeps the first connection that
// returns the responses.
func (c *client) dial(ctx context.Context, patience time.Duration, requests []request) (reply, error) {
	c.next++
	first, hello := c.next, c.greeting()

	r, err := hedge.First(ctx, len(c.hosts), func(ctx context.Context, i int) (reply, error) {
		conn := connect(c.dialer, c.hosts[(first+i)%len(c.hosts)], hello, c.wake)

		answers, err := conn.roundTrip(ctx, patience, requests)
		if err != nil {
			conn.end(err)
		}

		return reply{conn: conn, responses: answers}, c.unreachable(ctx, conn.host, err)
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

// changes returns a channel that is closed when a watched node changes. It is also closed when the
// connection ends, since the server then forgets its watches.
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
