package sqldb

import (
	"bytes"
	"context"
	"crypto/tls"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"strconv"

	"github.com/go-sql-driver/mysql"

	"github.com/lockrun/lockrun/internal/storekit/dial"
)

var mysqlDialect = dialect{
	port:       mysqlPort,
	parameters: mysqlParameters,
	readURL:    mysqlServer,
	quote:      "`",
	binary:     "x'%x'",
	// UTC_TIMESTAMP is independent of the session's time zone.
	clock:    "CAST(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) AS CHAR)",
	columns:  "name, version",
	data:     "%s",
	ifAbsent: " ON DUPLICATE KEY UPDATE name = name",
	schema:   "(\n  name VARBINARY(850) PRIMARY KEY,\n  version VARBINARY(32) NOT NULL,\n  data MEDIUMBLOB NOT NULL\n) ENGINE=InnoDB",
	settings: mysqlSettings,
}

// Session settings are sent with the first request to save a round trip. wsrep_sync_wait makes a
// Galera node catch up with the cluster before it responds. The /*M! syntax is specific to MariaDB,
// and MySQL ignores it as a comment.
const (
	settings = "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET autocommit = 1"
	galera   = " /*M! , wsrep_sync_wait = 7 */"
)

// shortLockWait keeps abandoned writes from using up the server's connections. While a commit waits
// for a replica, each retry waits for its row lock, by default for 50 seconds even if the client
// has disconnected. A request that is still wanted is retried after the timeout.
const shortLockWait = "SET innodb_lock_wait_timeout = 2"

type mysqlConn struct {
	driver.Conn
	encrypted  bool
	configured bool // the session settings have been sent
}

func connectMySQL(ctx context.Context, c *mysql.Config) (conn, error) {
	var trace dial.Trace
	c = c.Clone()
	if c.TLS != nil && !c.AllowFallbackToPlaintext {
		c.TLS = trace.BeginHandshake(c.TLS)
	}

	// The driver does not reveal whether it has fallen back to clear text.
	made := &mysqlConn{}
	if c.TLS != nil {
		verify := c.TLS.VerifyConnection
		c.TLS.VerifyConnection = func(state tls.ConnectionState) error {
			made.encrypted = true
			if verify == nil {
				return nil
			}
			return verify(state)
		}
	}

	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, err
	}

	// c.DialFunc must stay unset, because it would override a dialer that the program has
	// registered with the driver.
	made.Conn, err = connector.Connect(ctx)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		if errors.As(err, new(*net.DNSError)) {
			return nil, dial.During(dial.Lookup, err)
		}
		return nil, dial.During(dial.Connect, err)
	}
	if c.TLS != nil && isHandshakeFailure(err) {
		return nil, handshakeError{err}
	}
	if err != nil {
		return nil, dial.During(dial.Login, trace.Attribute(ctx, mysqlError(err)))
	}
	return made, nil
}

func (c *mysqlConn) close() { c.Close() }

func (c *mysqlConn) query(ctx context.Context, text string) ([][][]byte, error) {
	if c.configured {
		return c.send(ctx, text)
	}
	c.configured = true

	rows, err := c.sendWithSettings(ctx, shortLockWait+"; "+text)
	if !isStatementError(err) {
		return rows, err
	}

	// A proxy may reject shortLockWait with any error code, so test that statement alone.
	if _, rejection := c.send(ctx, shortLockWait); isStatementError(rejection) {
		return c.sendWithSettings(ctx, text)
	}
	return rows, err
}

func (c *mysqlConn) sendWithSettings(ctx context.Context, text string) ([][][]byte, error) {
	rows, err := c.send(ctx, settings+galera+"; "+text)
	if codeOf(err) == "1193" { // unknown variable: MariaDB built without Galera
		return c.send(ctx, settings+"; "+text)
	}
	return rows, err
}

func (c *mysqlConn) send(ctx context.Context, text string) (all [][][]byte, err error) {
	rows, err := c.Conn.(driver.QueryerContext).QueryContext(ctx, text, nil)
	if err != nil {
		return nil, mysqlError(err)
	}
	defer rows.Close()
	for err == nil && len(rows.Columns()) > 0 {
		if all, err = readRows(rows, all); err == nil {
			err = rows.(driver.RowsNextResultSet).NextResultSet()
		}
	}
	if err == io.EOF {
		err = nil
	}
	return all, mysqlError(err)
}

// readRows appends the rows of one result set to all. It rejects a name column that is not
// VARBINARY, because a text type would treat "Job" and "job" as equal.
func readRows(rows driver.Rows, all [][][]byte) ([][][]byte, error) {
	columns := rows.Columns()
	if kind := rows.(driver.RowsColumnTypeDatabaseTypeName).ColumnTypeDatabaseTypeName(0); columns[0] == "name" && kind != "VARBINARY" {
		return nil, &refusal{wrongTable, "the column 'name' has type " + kind + ", not VARBINARY"}
	}
	values := make([]driver.Value, len(columns))
	for {
		if err := rows.Next(values); err == io.EOF {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		row := make([][]byte, len(values))
		for i := range values {
			text, _ := values[i].([]byte)
			row[i] = bytes.Clone(text) // the driver owns the buffer
		}
		all = append(all, row)
	}
}

// mysqlError converts a driver error to a form that codeOf recognises, keeping the server's
// message.
func mysqlError(err error) error {
	var e *mysql.MySQLError
	switch {
	case errors.As(err, &e):
		return refused(strconv.Itoa(int(e.Number)), e.Message)
	case errors.Is(err, mysql.ErrNoTLS):
		return &refusal{noTLS, "the server does not offer TLS"}
	case errors.Is(err, mysql.ErrCleartextPassword):
		return &refusal{code: clearPassword, text: "the server requires the password in clear text"}
	case errors.Is(err, mysql.ErrInvalidConn), errors.Is(err, driver.ErrBadConn):
		return io.ErrUnexpectedEOF
	}
	return err
}
