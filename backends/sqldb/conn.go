package sqldb

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// server is where a URL leads.
type server struct {
	addr, database string
	portHint       string // a remedy, if the port may not be the one that was meant
	connect        func(context.Context) (conn, error)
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

// ask is send, with a remedy for its error.
func (s *Store) ask(ctx context.Context, text string) ([][][]byte, error) {
	rows, err := s.send(ctx, text)
	return rows, s.fail(ctx, err)
}

// send sends statements, and retries while another transaction is in their way.
func (s *Store) send(ctx context.Context, text string) (rows [][][]byte, err error) {
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		loggedIn := false
		err = s.with(ctx, func(c conn) (err error) {
			loggedIn = true
			rows, err = c.ask(ctx, text)
			return err
		})

		if !loggedIn || !codeOf(err).undone() || !backends.Sleep(ctx, rand.N(pause)) {
			return rows, err
		}
	}
}
