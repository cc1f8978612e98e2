//go:build !cgo || purego_sqlite

package sqlite

import (
	"database/sql/driver"
	"errors"

	"modernc.org/sqlite"
)

// dial opens a connection whose statements fail immediately if the database is locked.
func dial(uri string) (driver.Conn, error) {
	return new(sqlite.Driver).Open(uri + "&_busy_timeout=0&_synchronous=NORMAL")
}

// code returns the SQLite result code of err, or 0 if err is not from SQLite.
func code(err error) int {
	var e *sqlite.Error
	if !errors.As(err, &e) {
		return 0
	}
	return e.Code() & 0xff
}
