package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/ui"
)

// Init implements [backends.Initer]. It creates the database, as the first run would.
func (s *Store) Init(ctx context.Context) error {
	_, _, err := s.Load(ctx)
	return err
}

// InitPlan implements [backends.Initer].
func (s *Store) InitPlan() string {
	return "-- " + s.path + "\nPRAGMA journal_mode=WAL;\n" + schema + ";\n"
}

// Doctor implements [backends.Doctor]. It checks for problems that make runs fail now or will do so
// soon.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	write := s.explain(s.tryWrite(ctx))
	_, schemaErr := s.value(ctx, `SELECT name, version, data FROM `+table+` LIMIT 0`)

	return append([]backends.Check{
		diagnose.Checked(s, "write", "this user has permission to run jobs", write),
		diagnose.Checked(s, "space", "there is enough free disk space", s.explain(s.checkSpace())),
		diagnose.Checked(s, "integrity", "the database is intact", s.checkIntegrity(ctx)),
		diagnose.Checked(s, "path", s.file(), s.explain(s.checkPath())),
		diagnose.Checked(s, "file system", "no network file system was detected", checkLocation(firstMissing(s.file()))),
		diagnose.Checked(s, "write lock", "the write lock can be acquired", write),
		diagnose.Checked(s, "schema", "table "+table, schemaErr),
		s.checkJournal(ctx),
		s.checkDeadHolders(),
	}, append(s.checkIndex(ctx), s.checkPrivacy(ctx)...)...)
}

// firstMissing returns path or, if its directory does not exist, the first directory that a run
// would create for it.
//
// Only Doctor looks that far ahead. The first run must not, because it may be the only run, as in a
// disposable container whose root is on FUSE, and it then needs no file locks.
func firstMissing(path string) string {
	for dir := filepath.Dir(path); dir != path && errors.Is(unix.Access(dir, unix.F_OK), fs.ErrNotExist); dir = filepath.Dir(path) {
		path = dir
	}
	return path
}

// checkIndex fails if the table can hold two rows with the same name. The schema check reports
// other problems with the table.
func (s *Store) checkIndex(ctx context.Context) []backends.Check {
	unindexed, _ := s.value(ctx, `SELECT name FROM sqlite_master WHERE type='table' AND name='`+table+`' AND NOT EXISTS
		(SELECT 1 FROM pragma_index_list('`+table+`') i WHERE i."unique" AND NOT i.partial
			AND (SELECT group_concat(c.name) FROM pragma_index_info(i.name) c)='name')`)
	if unindexed == "" {
		return nil
	}

	return []backends.Check{{Backend: s.Name(), Check: "index", Cause: "the name column has no unique index, so two runs can acquire the same lock",
		Remedy: "run CREATE UNIQUE INDEX " + table + "_name ON " + table + " (name), and if that finds duplicates, " + restore}}
}

// checkPrivacy gives advice if all users can read the stored output or snapshots of a job.
func (s *Store) checkPrivacy(ctx context.Context) []backends.Check {
	file, err := filepath.EvalSymlinks(s.path)
	public := err == nil && othersMay(file, unix.R_OK)
	for dir := file; public && dir != "/"; {
		dir = filepath.Dir(dir)
		public = othersMay(dir, unix.X_OK)
	}

	output, _ := s.value(ctx, `SELECT name FROM `+table+` WHERE name GLOB 'o/*' OR name GLOB 'l/*' LIMIT 1`)
	if !public || output == "" {
		return nil
	}

	return []backends.Check{{Backend: s.Name(), Check: "privacy", OK: true, Cause: "all users can read the file, which holds stored output",
		Remedy: "first give users who need to read it, for example to run lockrun check, access through the file's group; " +
			"then run chmod o-r on the file and its -wal and -shm files"}}
}

func othersMay(path string, permission fs.FileMode) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&permission != 0
}

// value returns the first column of a statement's first row, or "".
func (s *Store) value(ctx context.Context, text string) (string, error) {
	a, err := s.do(ctx, func(c *conn, a *opResult) (err error) {
		a.items, err = c.query(text)
		return err
	})
	if len(a.items) == 0 {
		return "", err
	}
	return a.items[0].Name, err
}

func (s *Store) checkSpace() error {
	var st unix.Statfs_t
	err := unix.Statfs(filepath.Dir(s.file()), &st)
	if err == nil && !hasRoom(st.Bavail, st.Bsize) {
		return unix.ENOSPC
	}
	return nil
}

func (s *Store) checkIntegrity(ctx context.Context) error {
	found, err := s.value(ctx, "PRAGMA quick_check(1)")
	if found != "" && found != "ok" {
		return &backends.Error{Err: errors.New(found), Remedy: restore}
	}
	return err
}

// checkPath returns an error if this user cannot write the database or, if it does not exist,
// create it.
func (s *Store) checkPath() error {
	err := unix.Access(s.path, unix.R_OK|unix.W_OK)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case s.isDefault() && firstMissing(s.file()) != s.file(): // the first run also creates the directory
		return s.checkParent()
	}
	return unix.Access(filepath.Dir(s.file()), unix.W_OK|unix.X_OK)
}

// checkParent returns an error if the default store's directory is missing, and this user cannot
// create it.
func (s *Store) checkParent() error {
	dir, parent := filepath.Dir(s.file()), filepath.Dir(firstMissing(s.file()))
	err := unix.Access(parent, unix.W_OK|unix.X_OK)
	if err == nil || parent == dir {
		return nil
	}

	e := &backends.Error{Err: fmt.Errorf("cannot create the directory %s in %s: %w", dir, parent, err), Permanent: true,
		Remedy: "set XDG_STATE_HOME to a directory that this user can write"}
	if errors.Is(err, unix.EACCES) && !strings.HasPrefix(dir, "/nonexistent/") { // that home must never exist
		owner := strconv.Itoa(os.Geteuid())
		if account, err := user.LookupId(owner); err == nil {
			owner = account.Username
		}
		e.Remedy = "run as root: install -d -m 700 -o " + ui.ShellWord(owner) + " " + ui.ShellWord(dir)
	}
	return e
}

// checkJournal only warns about a journal mode other than WAL, because runs work in any mode.
// lockrun never changes the mode, which also applies to any other program's tables in the file.
func (s *Store) checkJournal(ctx context.Context) backends.Check {
	a, err := s.do(ctx, func(c *conn, a *opResult) (err error) {
		if !s.immutable { // an immutable connection uses no journal
			a.items, err = c.query("PRAGMA main.journal_mode")
		}
		return err
	})

	check := diagnose.Checked(s, "journal", "WAL", err)
	if len(a.items) > 0 && a.items[0].Name != "wal" {
		check.Cause = "the journal mode is " + a.items[0].Name
		check.Remedy = "if no other program uses the database, run PRAGMA journal_mode=WAL on it while no job runs, so that readers do not block renewals"
	}
	return check
}

func (s *Store) checkDeadHolders() backends.Check {
	check := diagnose.Checked(s, "dead holders", "if a process crashes while holding a lock, the next run detects the crash immediately", nil)
	if !s.hasProofs() {
		check.Cause = "on this system, the lease of a crashed process is held until it expires"
		check.Remedy = "keep --ttl short"
	}
	return check
}

// tryWrite acquires and releases SQLite's write lock. It does not create a missing database.
func (s *Store) tryWrite(ctx context.Context) error {
	if _, err := os.Stat(s.path); errors.Is(err, fs.ErrNotExist) {
		return s.checkPath()
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	w := &Store{path: s.path, turn: make(chan struct{}, 1)}
	defer w.Close()
	_, err := w.do(ctx, func(c *conn, _ *opResult) error {
		if _, err := c.query("BEGIN IMMEDIATE"); err != nil {
			return err
		}
		_, err := c.query("ROLLBACK")
		return err
	})
	return err
}
