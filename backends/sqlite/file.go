package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/sys/home"
)

// DefaultPath returns the path of the database to use if no store is configured: a host-wide file
// for root, and a per-user file otherwise. It does not use a HOME that belongs to another user.
func DefaultPath(getenv func(string) string, uid int) (string, error) {
	path := home.Database(getenv, uid)

	switch {
	case path == "" && home.StateDir(getenv) != "":
		return "", &backends.UsageError{What: "default backend",
			Why:    fmt.Sprintf("%s is in another user's home directory", home.StateDir(getenv)),
			Remedy: "set HOME to a directory owned by this user, or specify a database with --backend sqlite:///path"}
	case path == "":
		return "", &backends.UsageError{What: "default backend", Why: "neither XDG_STATE_HOME nor HOME is set to an absolute path",
			Remedy: "set XDG_STATE_HOME or HOME, or specify a database with --backend sqlite:///path"}
	}
	return path, nil
}

// Absence returns an error if the database file is missing or empty. A read-only store treats such
// a file as a database in which no job has run yet.
func (s *Store) Absence() error {
	switch info, err := os.Stat(s.path); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the database file %s has disappeared", s.path)
	case err == nil && info.Size() == 0:
		return fmt.Errorf("the database file %s has been truncated", s.path)
	}
	return nil // reading the store reports any other error
}

type opResult struct {
	items []backends.Item
	rows  [][]string
	now   time.Time
}

type operation func(c *conn, a *opResult) error

// do runs f with exclusive use of the connection, opening the database if necessary.
func (s *Store) do(ctx context.Context, f operation) (opResult, error) {
	return s.inTurn(ctx, func(a *opResult) error { return s.attempt(ctx, f, a) })
}

// inTurn waits for exclusive use of the connection, and runs f in a goroutine because disk I/O
// cannot be cancelled. If the disk hangs, inTurn returns shortly after ctx ends, while f keeps the
// connection until it finishes.
func (s *Store) inTurn(ctx context.Context, f func(*opResult) error) (opResult, error) {
	var a opResult
	done := make(chan error, 1)
	select {
	case s.turn <- struct{}{}:
		go func() {
			err := f(&a)
			<-s.turn
			done <- err
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return a, err
	case <-ctx.Done():
	}
	select { // if f was waiting for a lock, it is about to return a more specific error
	case err := <-done:
		return a, err
	case <-time.After(200 * time.Millisecond):
		return opResult{}, &backends.Error{Err: reword.Wrap("access to the database file timed out", ctx.Err()),
			Remedy: "check the kernel's log for disk errors, and run " + listUsers + s.path + " to see which processes have the file open"}
	}
}

// attempt retries f while its error is temporary. The first delays are short, because a write takes
// only about 0.1 ms.
func (s *Store) attempt(ctx context.Context, f operation, a *opResult) error {
	err := ctx.Err()
	for n := 0; err == nil; n++ {
		if err = s.connect(); err == nil {
			err = f(s.c, a)
		}
		pause := min(250*time.Microsecond<<min(n/2, 8), 20*time.Millisecond)
		if err == nil || !temporary(err, n) || !retry.Sleep(ctx, pause/4+rand.N(pause)) {
			err = s.explain(err)
			break
		}
		err = nil
	}
	if s.immutable && s.preview == "" {
		s.disconnect()
	}
	return err
}

// connect opens the file that is currently at s.path, reconnecting if the previous file was deleted
// or replaced. The previous file's leases are then lost, which their holders detect at their next
// heartbeat.
func (s *Store) connect() error {
	var st unix.Stat_t
	err := unix.Stat(s.path, &st)
	if s.c != nil && err == nil && s.ino == st.Ino {
		return nil
	}
	s.disconnect()
	if err := checkLocation(s.file()); err != nil {
		return err
	}
	if !s.readOnly && os.Geteuid() == 0 && s.isDefault() {
		home.RestrictRootDir()
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil && st.Size == 0 {
		if s.readOnly || s.noCreate {
			return nil // a nil connection reads as an empty store
		}
		if err = s.create(); err == nil {
			err = unix.Stat(s.path, &st)
		}
	}
	if err != nil {
		return err
	}
	pinFile(s.path, st.Ino)
	s.ino = st.Ino
	mode := "mode=rw"
	if s.readOnly {
		mode = "mode=ro"
	}
	s.c, err = open(s.path, mode)
	if s.immutable = err != nil && code(err) != codeBusy && s.readOnly && !s.hasLog(); s.immutable {
		s.c, err = open(s.path, "mode=ro&immutable=1")
	}
	return err
}

// hasLog reports whether the write-ahead log exists, as it does while a database in WAL mode is
// open.
func (s *Store) hasLog() bool {
	_, err := os.Stat(s.file() + "-wal")
	return err == nil
}

// file returns the database path with symbolic links resolved, because SQLite creates the -wal and
// -shm files next to the target. The target need not exist yet.
func (s *Store) file() string {
	path := s.path
	for range 40 { // the kernel's limit on symbolic links
		to, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(to) {
			to = filepath.Dir(path) + "/" + to
		}
		dir, name := filepath.Split(to)
		if real, err := filepath.EvalSymlinks(dir); err == nil {
			dir = real
		}
		path = filepath.Join(dir, name)
	}
	return path
}

// checkLocation returns an error if runs that use the file at path might not see each other's
// locks.
func checkLocation(path string) error {
	if name := network(filepath.Dir(path)); name != "" {
		return &backends.Error{Err: fmt.Errorf("the file is on a network file system (%s), where SQLite's locks cannot be trusted", name),
			Remedy: "if only this host runs the jobs, point --backend sqlite:///PATH or XDG_STATE_HOME at a local disk; otherwise use a database server", Permanent: true}
	}
	if mountedAlone(path) {
		return backends.Permanent("the database file is mounted without its directory, so SQLite's write-ahead log is not shared with other containers",
			"mount the whole directory")
	}
	return nil
}

func open(path, mode string) (*conn, error) {
	c, err := dial("file:" + (&url.URL{Path: path}).EscapedPath() + "?" + mode)
	if err != nil {
		return nil, err
	}
	return &conn{c}, nil
}

func (s *Store) disconnect() {
	if s.c != nil {
		if !s.readOnly && s.hasLog() { // without WAL, the read lock would block all writers
			holdReadLock(s.path)
		}
		_ = s.c.Close()
	}
	s.c, s.preview = nil, ""
}

// create builds the database under a temporary name, so that no process sees it partly initialised.
// The file inherits the read and write permissions of the directory's group, unless the directory
// is world-writable. An existing empty file keeps its permissions.
//
// Any -wal and -shm files of a deleted database must be removed first, or SQLite would use them
// with the new database. A lock on the directory serialises these steps between processes.
func (s *Store) create() error {
	path := s.file()
	dir := filepath.Dir(path)
	if s.isDefault() {
		if err := home.CreateDir(dir); err != nil {
			return cmp.Or(s.checkParent(), err)
		}
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	dirInfo, err := d.Stat()
	if err = cmp.Or(err, unix.Flock(int(d.Fd()), unix.LOCK_EX)); err != nil {
		return err
	}
	old, missing := os.Stat(path)
	if missing == nil && old.Size() > 0 { // another process created the database first
		return nil
	}
	f, err := os.CreateTemp(dir, ".lockrun-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	mode := dirInfo.Mode()&0o660 | 0o600
	if dirInfo.Mode()&0o002 != 0 {
		mode = 0o600
	}
	if err := errors.Join(f.Chmod(mode), f.Close(), createTable(f.Name())); err != nil {
		return err
	}
	_, _ = os.Remove(path+"-wal"), os.Remove(path+"-shm")
	if missing != nil {
		return os.Rename(f.Name(), path)
	}
	data, err := os.ReadFile(f.Name())
	return cmp.Or(err, os.WriteFile(path, data, 0))
}

// createTable initialises an empty database file. The page size is chosen so that a key's document
// fits in one page.
func createTable(path string) error {
	c, err := open(path, "mode=rw")
	if err != nil {
		return err
	}
	for _, text := range []string{"PRAGMA page_size=8192", "PRAGMA journal_mode=WAL", schema} {
		if err == nil {
			_, err = c.query(text)
		}
	}
	return cmp.Or(err, c.Close())
}

// isDefault reports whether the store uses the default path. lockrun creates the directory only for
// that path, because any other missing directory is probably a typo.
func (s *Store) isDefault() bool {
	path, err := DefaultPath(os.Getenv, os.Geteuid())
	return err == nil && path == s.file()
}
