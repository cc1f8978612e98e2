//go:build cgo && !purego_sqlite

package sqlite

import (
	"database/sql/driver"
	"errors"

	"github.com/mattn/go-sqlite3"
)

// dial returns a connection that fails at once if the database is locked.
func dial(uri string) (driver.Conn, error) {
	return new(sqlite3.SQLiteDriver).Open(uri + "&_busy_timeout=0")
}

// code is SQLite's code of an error, 0 for others.
func code(err error) int {
	var e sqlite3.Error
	errors.As(err, &e)
	return int(e.Code)
}
