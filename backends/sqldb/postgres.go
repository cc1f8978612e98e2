package sqldb

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lockrun/lockrun/backends"
)

const postgresPort = "5432"

var postgresDialect = dialect{
	port:       postgresPort,
	parameters: postgresParameters,
	readURL:    postgresServer,
	quote:      `"`,
	binary:     `E'\\x%x'::bytea`,
	begin:      "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; ", // a multi-statement query is one transaction
	clock:      "(extract(epoch FROM clock_timestamp()) * 1000000)::bigint",
	columns:    "encode(name, 'hex'), encode(version, 'hex')",
	data:       "encode(%s, 'hex')",
	ifAbsent:   " ON CONFLICT (name) DO NOTHING",
	notify:     " RETURNING CASE WHEN NOT pg_try_advisory_xact_lock(" + lockID + ") THEN pg_notify('lockrun' || " + lockID + ", {notice}) END",
	schema:     "(\n  name bytea PRIMARY KEY,\n  version bytea NOT NULL,\n  data bytea NOT NULL\n) WITH (fillfactor = 50)", // leave room for in-place updates
	settings:   postgresSettings,

	// If the table has just grown and has no statistics yet, the planner would otherwise sort all
	// names for every page.
	byIndex: "SET LOCAL enable_sort = off; ",
}

// postgres extends Store with the optional interfaces that only PostgreSQL supports.
type postgres struct{ listener }

// CreateIf implements backends.Creator. It is not offered for MySQL, where the statement would lock
// the row of other.
func (s *postgres) CreateIf(ctx context.Context, name string, data []byte, other backends.Item) (backends.Item, time.Time, error) {
	is := backends.Item{Name: name, Version: rand.Text(), Data: data}

	created, now, err := s.write(ctx, insertIf+s.ifAbsent, is, "", other.Version, other.Name)
	if err != nil {
		return backends.Item{}, now, err
	}

	return created, now, nil
}

type postgresConn struct {
	*pgconn.PgConn
	backendPID string // cached by isDirect; "" until then

	channels      []int64           // the channels being listened on
	notifications map[string]string // the first non-empty payload, or "", by channel name

	writes   int
	prepared map[string]*pgconn.StatementDescription // by SQL text; nil until the connection is busy
}

func (c *postgresConn) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	c.Close(ctx)

	select { // let pgconn send its cancel request for an aborted query
	case <-c.CleanupDone():
	case <-ctx.Done():
	}
}

func (c *postgresConn) query(ctx context.Context, text string) ([][][]byte, error) {
	return rowsOf(c.Exec(ctx, text))
}

func rowsOf(results *pgconn.MultiResultReader) (all [][][]byte, err error) {
	answers, err := results.ReadAll()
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

// postgresError converts a pgconn error to a form that codeOf recognises, keeping the server's
// message.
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
