//go:build !cgo || purego_sqlite

package sqlite

import (
	"database/sql/driver"
	"errors"

	"modernc.org/sqlite"
)

// dial returns a connection that fails at once if the database is locked.
func dial(uri string) (driver.Conn, error) {
	return new(sqlite.Driver).Open(uri + "&_busy_timeout=0&_synchronous=NORMAL")
}

// code is SQLite's code of an error, 0 for others.
func code(err error) int {
	var e *sqlite.Error
	if !errors.As(err, &e) {
		return 0
	}
	return e.Code() & 0xff
}
