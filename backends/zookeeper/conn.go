package zookeeper

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/dial"
)

var (
	errClosed    = errors.New("the store is closed")
	errOutOfTurn = errors.New("the server sent a response out of order")
	errTruncated = errors.New("the server sent a truncated response")
	errNeedsSASL = backends.Permanent("the server requires SASL or another authentication scheme that is not configured",
		"lockrun does not support SASL; allow digest or x509 in the server's enforce.auth.schemes, or use another store")
	errNotZooKeeper = &backends.Error{Err: errors.New("there is no ZooKeeper server on this port"), Remedy: "check the host and port in the URL"}
)

// conn is a connection to one server. Requests may be submitted while it is still connecting, and
// responses arrive in request order.
type conn struct {
	host  string
	hello []byte // the handshake, including the credentials
	trace dial.Trace
	out   chan *batch
	life  context.Context // cancelled, with the cause, when the connection ends
	end   context.CancelCauseFunc
	gone  chan struct{} // closed when nothing more will be sent
	pings *time.Ticker  // keeps the session alive; the server disconnects if it expires

	arrivals atomic.Int64 // counts the parts of long responses that have arrived

	mu   sync.Mutex
	sent []*batch // batches that still await responses
}

// batch holds requests that are sent in one write, and their responses.
type batch struct {
	requests  []request
	responses []response
	done      chan struct{}
}

// dialer is a dial.Dialer, except in tests.
type dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// connect starts connecting in the background and returns immediately. hello is sent before any
// request. changed is called when a watched node changes and when the connection ends.
func connect(d dialer, host string, hello []byte, changed func()) *conn {
	c := &conn{host: host, hello: hello, out: make(chan *batch), gone: make(chan struct{})}
	c.pings = time.NewTicker(time.Hour)
	c.life, c.end = context.WithCancelCause(context.Background())
	go func() {
		nc, err := d.DialContext(c.trace.Context(c.life), "tcp", host)
		if err != nil {
			close(c.gone)
		} else {
			context.AfterFunc(c.life, func() { _ = nc.SetDeadline(time.Now().Add(closeTimeout)) })
			go c.write(nc, slices.Clip(hello)) // hello is shared, so append must not write to it
			err = c.read(bufio.NewReader(nc), changed)
		}
		c.end(err)
		changed()
	}()
	return c
}

// roundTrip sends requests and waits for their responses. On a timeout it closes the connection, so
// that the next request goes to another server. It waits longer than patience while a long response
// is arriving, because a server that has to repeat a long listing can run out of memory.
func (c *conn) roundTrip(ctx context.Context, patience time.Duration, requests []request) ([]response, error) {
	timer := time.NewTicker(max(patience, time.Millisecond))
	defer timer.Stop()

	b := &batch{requests: requests, done: make(chan struct{})}
	for out, arrivals := c.out, c.arrivals.Load(); ; {
		select {
		case out <- b:
			out = nil
		case <-b.done:
			return b.responses, nil
		case <-c.life.Done():
			return nil, context.Cause(c.life)
		case <-timer.C:
			before := arrivals
			if arrivals = c.arrivals.Load(); arrivals == before {
				c.end(c.trace.Attribute(ctx, context.DeadlineExceeded))
			}
		case <-ctx.Done():
			if ctx.Err() == context.Canceled {
				return nil, ctx.Err()
			}
			c.end(c.trace.Attribute(ctx, ctx.Err()))
		}
	}
}

// closeTimeout limits the time spent closing the session. The servers keep an unclosed session
// until it expires.
const closeTimeout = 100 * time.Millisecond

// write sends batches until the connection ends.
func (c *conn) write(nc net.Conn, out []byte) {
	defer close(c.gone)
	defer nc.Close()
	for n := int32(1); ; {
		select {
		case b := <-c.out:
			c.mu.Lock()
			c.sent = append(c.sent, b)
			c.mu.Unlock()
			for _, r := range b.requests {
				out = append(out, r.packet(n)...)
				n++
			}
			if _, err := nc.Write(out); err != nil {
				c.end(err)
			}
			out = nil
		case <-c.pings.C:
			if _, err := nc.Write(request{op: opPing}.packet(-2)); err != nil {
				c.end(err)
			}
		case <-c.life.Done():
			_, _ = nc.Write(append(out, request{op: opClose}.packet(n)...))
			return
		}
	}
}

// read dispatches responses until the connection ends. As in ZooKeeper's own client, an
// out-of-order response ends the connection, because it would otherwise confirm the wrong request.
func (c *conn) read(r io.Reader, changed func()) error {
	// Until the handshake, a large size is more likely to be the greeting of another protocol.
	for due, maxSize := int32(1), uint32(64<<20); ; {
		var size [4]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return err
		}
		n := binary.BigEndian.Uint32(size[:])
		if n < 16 || n > maxSize {
			return errNotZooKeeper
		}
		p, err := c.readPacket(r, int(n))
		if err != nil {
			return err
		}
		a := response{int64(binary.BigEndian.Uint64(p[4:])), code(binary.BigEndian.Uint32(p[12:])), p[16:]}
		switch number := int32(binary.BigEndian.Uint32(p)); {
		case a.code == codeNeedsSASL:
			return errNeedsSASL
		case number == -1:
			changed()
		case number == 0: // the handshake response, with the session timeout in milliseconds
			maxSize = math.MaxInt32
			c.pings.Reset(max(time.Duration(binary.BigEndian.Uint32(p[4:]))*time.Millisecond/3, 100*time.Millisecond))
		case number == due:
			due++
			if err := c.answered(a); err != nil {
				return err
			}
		case number > 0: // not -2 or -4, the responses to ping and authentication
			return errOutOfTurn
		}
	}
}

// readPacket reads size bytes in parts, so that it allocates memory only as the bytes arrive.
func (c *conn) readPacket(r io.Reader, size int) ([]byte, error) {
	const partSize = 64 << 10

	var packet []byte
	for {
		part := make([]byte, min(partSize, size-len(packet)))
		if _, err := io.ReadFull(r, part); err != nil {
			return nil, err
		}
		if packet = append(packet, part...); len(packet) == size {
			return packet, nil
		}
		c.arrivals.Add(1)
	}
}

func (c *conn) answered(a response) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.sent) == 0 {
		return nil // the response to opClose
	}
	b := c.sent[0]
	if b.requests[len(b.responses)].isTruncated(a) {
		return errTruncated
	}
	if b.responses = append(b.responses, a); len(b.responses) == len(b.requests) {
		c.sent = c.sent[1:]
		close(b.done)
	}
	return nil
}
