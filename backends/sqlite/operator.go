package sqlite

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
)

// Init makes the database, as the first run would.
func (s *Store) Init(ctx context.Context) error {
	_, _, err := s.Load(ctx)
	return err
}

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string {
	return "-- " + s.path + "\nPRAGMA journal_mode=WAL;\n" + schema + ";\n"
}

// Doctor looks for what keeps runs from working now, or will soon.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	var st unix.Statfs_t
	var full error
	if unix.Statfs(filepath.Dir(s.file()), &st) == nil && uint64(st.Bavail)*uint64(st.Bsize) < 16<<20 {
		full = unix.ENOSPC
	}
	a, err := s.do(ctx, func(c *conn, a *answer) (err error) {
		a.items, err = c.query("PRAGMA quick_check(1)")
		return err
	})
	if len(a.items) > 0 && a.items[0].Name != "ok" {
		err = &backends.Error{Err: errors.New(a.items[0].Name), Remedy: restore}
	}
	return []backends.Check{
		backends.Checked(s, "write", "this user may run jobs", s.explain(s.tryWrite(ctx))),
		backends.Checked(s, "space", "there is enough", s.explain(full)),
		backends.Checked(s, "integrity", "the database is intact", err),
	}
}

// tryWrite takes the lock of a writer and gives it back. It makes nothing.
func (s *Store) tryWrite(ctx context.Context) error {
	if _, err := os.Stat(s.path); errors.Is(err, fs.ErrNotExist) {
		if s.isDefault() {
			return nil // the first run makes the folder too
		}
		return unix.Access(filepath.Dir(s.file()), unix.W_OK|unix.X_OK)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	w := &Store{path: s.path, turn: make(chan struct{}, 1)}
	defer w.Close()
	_, err := w.do(ctx, func(c *conn, _ *answer) error {
		if _, err := c.query("BEGIN IMMEDIATE"); err != nil {
			return err
		}
		_, err := c.query("ROLLBACK")
		return err
	})
	return err
}
