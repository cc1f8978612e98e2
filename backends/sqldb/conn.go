package sqldb

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// server describes the database server that a URL points to.
type server struct {
	addr, database string
	portHint       string // a remedy to show if the user may have intended another port
	tlsOnDemand    bool   // PostgreSQL's TLS is not configured
	connect        func(context.Context) (conn, error)
}

// conn is a database connection. It is not safe for concurrent use.
type conn interface {
	// query executes one or more SQL statements, and returns the rows of all result sets. NULL is
	// nil.
	query(ctx context.Context, text string) ([][][]byte, error)
	close()
}

// query is like send, but adds a remedy to the error.
func (s *Store) query(ctx context.Context, text string) ([][][]byte, error) {
	rows, err := s.send(ctx, text)
	return rows, s.fail(ctx, err)
}

// query is one request on a connection. It must be safe to retry.
type query func(context.Context, conn) ([][][]byte, error)

// send executes SQL text through request.
func (s *Store) send(ctx context.Context, text string) ([][][]byte, error) {
	return s.request(ctx, func(ctx context.Context, c conn) ([][][]byte, error) { return c.query(ctx, text) })
}

// request runs q, retrying with backoff while it conflicts with another transaction.
func (s *Store) request(ctx context.Context, q query) ([][][]byte, error) {
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		rows, loggedIn, err := s.exchange(ctx, q)
		if !loggedIn || !codeOf(err).rolledBack() || !retry.Sleep(ctx, rand.N(pause)) {
			return rows, err
		}
	}
}
