package sqldb

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Parsing and planning a write costs the server several times as much as executing it. Preparing a
// statement, however, takes a round trip and requires a dedicated session, so writes are prepared
// only on busy connections that do not go through a pooler.

// busyAfter is the number of writes after which a connection counts as busy.
const busyAfter = 32

// preparedSettings replaces dialect.begin for prepared statements. It disables sequential scans,
// because a plan made for a small table stays cached while the table grows.
const preparedSettings = "SET default_transaction_isolation = 'read committed'; SET enable_seqscan = off"

// worthPreparing counts a write, and reports whether to use a prepared statement for it.
func (c *postgresConn) worthPreparing(ctx context.Context) (bool, error) {
	c.writes++
	if c.writes != busyAfter {
		return c.prepared != nil, nil
	}

	direct, err := c.isDirect(ctx)
	if !direct {
		return false, err
	}

	if _, err := c.query(ctx, preparedSettings); err != nil {
		return false, err
	}

	c.prepared = map[string]*pgconn.StatementDescription{}
	return true, nil
}

// writePrepared tries the write as a prepared statement, and returns the server's time if the
// document was written. If it returns neither a time nor an error, the caller must send the write
// as plain SQL, which also reads back any conflicting document.
func (c *postgresConn) writePrepared(ctx context.Context, table string, write statement) (clock []byte, err error) {
	if worth, err := c.worthPreparing(ctx); !worth {
		return nil, err
	}

	prepared, err := c.prepare(ctx, table, write)
	if err != nil {
		return nil, postgresError(err)
	}

	values := make([][]byte, len(write.values))
	for i, value := range write.values {
		values[i] = []byte(value)
	}

	const binary = 1
	result := c.ExecStatement(ctx, prepared, values, []int16{binary}, nil).Read()
	if result.Err != nil || len(result.Rows) == 0 {
		return nil, postgresError(result.Err)
	}

	return result.Rows[0][1], nil
}

// prepare returns the cached prepared statement for write, with the server's time appended to the
// RETURNING clause.
func (c *postgresConn) prepare(ctx context.Context, table string, write statement) (*pgconn.StatementDescription, error) {
	if known := c.prepared[write.text]; known != nil {
		return known, nil
	}

	const bytea = 17
	name, types := fmt.Sprint("lockrun", len(c.prepared)), slices.Repeat([]uint32{bytea}, len(write.values))
	text := strings.ReplaceAll(write.text, "{table}", table) + ", " + postgresDialect.clock

	prepared, err := c.Prepare(ctx, name, text, types)
	if err == nil {
		c.prepared[write.text] = prepared
	}

	return prepared, err
}
