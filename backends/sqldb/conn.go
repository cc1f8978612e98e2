package sqldb

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// server is a parsed URL.
type server struct {
	*backends.URL
	network, addr, database string
	tls                     *tls.Config // nil: without
}

func readURL(u *backends.URL, port string) (*server, error) {
	s := &server{URL: u, network: "unix", addr: u.Param("socket"), database: strings.TrimPrefix(u.Path, "/")}
	example := u.Scheme + "://user@host:" + port + "/database"
	switch {
	case u.User == "" || s.database == "":
		return nil, u.Wrong("it does not name a user and a database", example)
	case s.addr != "" && (s.addr[0] != '/' || u.Param("tls") == "true"):
		return nil, u.Wrong("socket is not an absolute path, or comes with tls=true", example+"?socket=/run/server/socket")
	case s.addr == "" && len(u.Hosts) != 1:
		return nil, u.Wrong("it does not name one host", example+", with an address that leads to the primary server")
	case s.addr == "":
		s.network, s.addr = "tcp", u.Addrs(port)[0]
	}
	var err error
	if s.tls, err = u.OptionalTLS(); s.tls != nil && s.tls.ServerName == "" {
		s.tls.ServerName, _, _ = net.SplitHostPort(s.addr)
	}
	return s, err
}

func (s *server) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, s.network, s.addr)
}

// conn is one connection. It is used by one method at a time.
type conn interface {
	// ask sends a text of one or more statements, and returns the rows of all answers. NULL is nil.
	ask(ctx context.Context, text string) ([][][]byte, error)
	close()
}

// pool keeps connections that are not in use. The client libraries are used below database/sql, which would start a goroutine,
// and decide by itself what to send again.
type pool struct {
	dial func(context.Context) (conn, error)
	idle chan conn
}

// with calls f with a connection. The server may have closed an idle one, and then f is called again with another.
func (p *pool) with(ctx context.Context, f func(conn) error) (err error) {
	for fresh := false; ; {
		var c conn
		select {
		case c = <-p.idle:
		default:
			if c, err = p.dial(ctx); err != nil {
				return err
			}
			fresh = true
		}
		if err = f(c); err == nil || codeOf(err).undone() {
			p.put(c)
			return err
		}
		c.close() // after a failover the name may lead to another server
		if fresh || !codeOf(err).cut() || ctx.Err() != nil {
			return err
		}
	}
}

func (p *pool) put(c conn) {
	select {
	case p.idle <- c:
	default:
		c.close()
	}
}

func (p *pool) Close() error {
	for {
		select {
		case c := <-p.idle:
			c.close()
		default:
			return nil
		}
	}
}

// ask sends statements, and retries while another transaction is in their way.
func (s *Store) ask(ctx context.Context, text string) (rows [][][]byte, err error) {
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		err = s.with(ctx, func(c conn) (err error) {
			rows, err = c.ask(ctx, text)
			return err
		})
		if !codeOf(err).undone() || !backends.Sleep(ctx, rand.N(pause)) {
			return rows, s.fail(ctx, err)
		}
	}
}
