//go:build cgo && !purego_sqlite

package sqlite

import (
	"database/sql/driver"
	"errors"

	"github.com/mattn/go-sqlite3"
)

// dial opens a connection whose statements fail immediately if the database is locked.
func dial(uri string) (driver.Conn, error) {
	return new(sqlite3.SQLiteDriver).Open(uri + "&_busy_timeout=0")
}

// code returns the SQLite result code of err, or 0 if err is not from SQLite.
func code(err error) int {
	var e sqlite3.Error
	errors.As(err, &e)
	return int(e.Code)
}
