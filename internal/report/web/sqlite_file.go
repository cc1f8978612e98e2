package web

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// sqliteFile detects that the file of a SQLite store has disappeared. The store cannot report that,
// because it reads a missing or empty file as a store in which no job has run yet.
type sqliteFile struct{ existed bool }

// check returns an error if the named store is a SQLite file that only an earlier call has found.
func (f *sqliteFile) check(store string) error {
	path, isSQLite := strings.CutPrefix(store, "sqlite:")
	if !isSQLite {
		return nil
	}

	info, err := os.Stat(path)
	switch {
	case err == nil && info.Size() > 0:
		f.existed = true
	case f.existed && err == nil:
		return fmt.Errorf("the database file %s has been truncated", path)
	case f.existed && errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the database file %s has disappeared", path)
	}
	return nil // the store reports any other error
}
