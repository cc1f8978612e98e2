package sqldb

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

var postgresDialect = dialect{
	port:     "5432",
	connect:  connectPostgres,
	binary:   `E'\\x%x'::bytea`,
	begin:    "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; ", // a text is one transaction
	clock:    "(extract(epoch FROM clock_timestamp()) * 1000000)::bigint",
	columns:  "encode(name, 'hex'), encode(version, 'hex')",
	data:     "encode(data, 'hex')",
	ifAbsent: " ON CONFLICT DO NOTHING",
	notify:   " RETURNING CASE WHEN NOT pg_try_advisory_xact_lock(" + lockID + ") THEN pg_notify('lockrun' || " + lockID + ", '') END",
	schema:   "(\n  name bytea PRIMARY KEY,\n  version bytea NOT NULL,\n  data bytea NOT NULL\n) WITH (fillfactor = 50)", // room to update in place
	durable:  "SELECT 'synchronous_commit=' || current_setting('synchronous_commit'), current_setting('synchronous_commit') <> 'off'",
}

// lockID is the advisory lock for a name. Watchers hold it shared, so a writer knows whether to notify. Always notifying would be
// slow: the server lets only one notifying transaction commit at a time.
const lockID = "('x' || encode(substr(sha256(name), 1, 8), 'hex'))::bit(64)::bigint"

type postgresConn struct{ *pgconn.PgConn }

func connectPostgres(ctx context.Context, s *server) (conn, error) {
	u := url.URL{Scheme: "postgres", User: url.User(s.User), Host: s.addr, Path: s.Path, RawQuery: "sslmode=disable&target_session_attrs=any"}
	if s.network == "unix" {
		u.Host = "localhost"
	}
	c, err := pgconn.ParseConfig(u.String()) // finds the password in ~/.pgpass
	if err != nil {
		return nil, err
	}
	if s.Password != "" {
		c.Password = s.Password
	}
	c.TLSConfig, c.ConnectTimeout = s.tls, 0
	c.RuntimeParams = map[string]string{"application_name": "lockrun"}
	c.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil } // the dialler does that
	c.DialFunc = s.dial
	p, err := pgconn.ConnectConfig(ctx, c)
	return postgresConn{p}, postgresError(err)
}

func (c postgresConn) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	c.Close(ctx)
}

func (c postgresConn) ask(ctx context.Context, text string) (all [][][]byte, err error) {
	answers, err := c.Exec(ctx, text).ReadAll()
	for _, a := range answers {
		for _, row := range a.Rows {
			for i, f := range a.FieldDescriptions {
				if f.Name == "encode" && row[i] != nil {
					row[i], _ = hex.AppendDecode([]byte{}, row[i])
				}
			}
			all = append(all, row)
		}
	}
	return all, postgresError(err)
}

// postgresError keeps what the server said.
func postgresError(err error) error {
	var e *pgconn.PgError
	switch {
	case errors.As(err, &e):
		return refused(e.Code, e.Message)
	case errors.Is(err, pgconn.ErrConnClosed):
		return io.ErrUnexpectedEOF
	case err != nil && strings.Contains(err.Error(), "server refused TLS"):
		return &refusal{noTLS, "the server does not offer TLS"}
	}
	return err
}

// listener is a Store whose server can report changes.
type listener struct{ *Store }

// Watch implements backends.Watcher. A transaction pooler swallows notifications, so it also polls once a second.
func (s *listener) Watch(ctx context.Context, name, version string) error {
	sum := sha256.Sum256([]byte(name))
	n := int64(binary.BigEndian.Uint64(sum[:]))
	text := fmt.Sprintf(`BEGIN; UNLISTEN *; LISTEN "lockrun%d"; SELECT pg_advisory_unlock_all(), pg_advisory_lock_shared(%[1]d); COMMIT; SELECT `, n) +
		s.columns + " FROM " + s.table + s.among([]string{name})
	err := s.with(ctx, func(c conn) error {
		for {
			rows, err := c.ask(ctx, text)
			if err != nil {
				return err
			}
			is := ""
			if len(rows) > 1 { // the first one is about locks
				is = string(rows[1][1])
			}
			if is != version {
				return nil
			}
			second, cancel := context.WithTimeout(ctx, time.Second)
			p := c.(postgresConn)
			err = p.WaitForNotification(second)
			cancel()
			if p.IsClosed() {
				return postgresError(err)
			} else if err == nil || ctx.Err() != nil {
				return nil
			}
		}
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.fail(ctx, err)
}
