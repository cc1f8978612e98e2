// Package sqlite stores documents in a single table of a local SQLite database. It needs no server.
//
// Because all clients run on one host, the store uses the host's boot clock, which does not jump
// when the system time is set (clock.go), and detects a dead holder immediately through a kernel
// file lock (alive.go). Commits are not synced to disk, because a power failure that loses the
// latest commits also ends every job. Writes that must survive a power failure are followed by
// [Store.Sync].
//
// SQLite keeps -wal and -shm files next to the database, with the same permissions. A new database
// inherits its permissions from its directory (file.go), so that a group of users can share it.
package sqlite

import (
	"cmp"
	"context"
	"database/sql/driver"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// The table name includes the schema version, which saves a query to check the version. A table
// with a different number belongs to another release of lockrun.
const (
	table   = "lockrun1"
	columns = " (name TEXT PRIMARY KEY, version TEXT NOT NULL, data BLOB NOT NULL) STRICT"
	schema  = "CREATE TABLE IF NOT EXISTS " + table + columns
)

// checkpointSize is the size of the write-ahead log above which Close checkpoints it.
const checkpointSize = 256 << 10

// Store is a [backends.Store] that uses a SQLite database. Operations take turns on its single
// connection.
type Store struct {
	path     string
	readOnly bool
	noCreate bool
	syncs    chan struct{} // holds one element for each sync in progress
	turn     chan struct{} // a one-element semaphore that guards the fields below
	c        *conn         // nil if the file is missing or not yet open
	ino      uint64        // the inode of the file that c has open
	// immutable is set if c was opened with immutable=1, because this read-only user cannot create
	// the missing -wal file. Such a connection cannot see changes, so it lasts for one operation
	// unless it holds a preview.
	immutable bool
	// preview is the data_version at which oldTables.copyTable made c's temporary table, or "".
	preview string
}

var (
	_ backends.Watcher = (*Store)(nil)
	_ backends.Syncer  = (*Store)(nil)
	_ backends.Witness = (*Store)(nil)
	_ backends.Initer  = (*Store)(nil)
	_ backends.Doctor  = (*Store)(nil)
	_ backends.Pager   = (*Store)(nil)
	_ backends.Remover = (*Store)(nil)
	_ backends.Scoped  = (*Store)(nil)
)

// Open returns the store for a URL of the form sqlite:///absolute/path. The first operation opens
// the file, and creates it unless o.ReadOnly or o.NoCreate is set.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "sqlite"); err != nil {
		return nil, err
	}

	if err := u.Only(); err != nil {
		return nil, err
	}
	if len(u.Hosts) > 0 || u.User != "" || !filepath.IsAbs(u.Path) || strings.HasSuffix(u.Path, "/") || strings.ContainsFunc(u.Path, unicode.IsControl) {
		return nil, u.Wrong("the URL must contain an absolute path to a file", "sqlite:///var/lib/lockrun/lockrun.db, with three slashes")
	}
	return &Store{
		path: filepath.Clean(u.Path), readOnly: o.ReadOnly, noCreate: o.NoCreate,
		syncs: make(chan struct{}, maxSyncs), turn: make(chan struct{}, 1),
	}, nil
}

// Name implements [backends.Store].
func (s *Store) Name() string { return "sqlite:" + s.path }

// Scope implements [backends.Scoped].
func (s *Store) Scope(context.Context) (string, error) {
	info, err := os.Stat(s.path)
	if err == nil && info.Mode()&0o022 != 0 {
		return "this host, and the users who may write " + s.file(), nil
	}
	return "this host and user (" + s.file() + ")", nil
}

// Load implements [backends.Store].
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	a, err := s.do(ctx, func(c *conn, a *opResult) error { return s.load(c, a, names...) })
	return a.items, a.now, err
}

func (s *Store) load(c *conn, a *opResult, names ...string) error {
	args := []any{clockName}
	for _, name := range names {
		args = append(args, name)
	}

	// Use a join, because for IN, SQLite would build a temporary table that costs more than the
	// query.
	wanted := `(VALUES (?)` + strings.Repeat(",(?)", len(names)) + `)`
	found, err := c.query(`SELECT name, version, data FROM `+wanted+` CROSS JOIN `+table+` ON name=column1`, args...)
	if err == nil {
		a.items = documents.InOrder(names, found)
		a.now, err = s.now(c, documents.InOrder([]string{clockName}, found)[0].Data)
	}
	return err
}

// Swap implements [backends.Store]. Versions are random, so they do not repeat even if the file is
// replaced.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	is := backends.Item{Name: name, Version: strconv.FormatUint(rand.Uint64(), 36), Data: data}
	text := `UPDATE ` + table + ` SET version=?3, data=?4 WHERE name=?1 AND version=?2`
	if version == "" {
		text = `INSERT INTO ` + table + ` VALUES (?1,?3,?4) ON CONFLICT DO NOTHING`
	}

	written := false // do may retry the callback after the write has succeeded
	a, err := s.do(ctx, func(c *conn, a *opResult) (err error) {
		if c == nil && s.noCreate { // not a conflict, which the caller would retry immediately
			return backends.Permanent("the database file has been deleted", "")
		}
		if !written {
			written, err = c.change(text, name, version, is.Version, append([]byte{}, data...))
		}
		if err != nil {
			return err
		}
		if !written {
			return cmp.Or(s.load(c, a, name), backends.ErrConflict)
		}

		clock, err := c.query(`SELECT name, version, data FROM `+table+` WHERE name=?`, clockName)
		a.now, _ = readClock(documents.InOrder([]string{clockName}, clock)[0].Data)
		return err
	})
	return append(a.items, is)[0], a.now, err
}

// List implements [backends.Store].
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	return s.ListFrom(ctx, prefix, "", math.MaxInt)
}

// ListFrom implements [backends.Pager].
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	const text = `SELECT name FROM ` + table + ` WHERE name>=? AND name<? AND name<>? ORDER BY name LIMIT ?`
	a, err := s.do(ctx, func(c *conn, a *opResult) (err error) {
		a.items, err = c.query(text, max(prefix, after), prefix+"\x7f", after, int64(limit))
		return err
	})

	for _, it := range a.items {
		names = append(names, it.Name)
	}
	return names, err
}

// Remove implements [backends.Remover].
func (s *Store) Remove(ctx context.Context, name, version string) error {
	_, err := s.do(ctx, func(c *conn, _ *opResult) error {
		removed, err := c.query(`DELETE FROM `+table+` WHERE name=? AND version=? RETURNING name`, name, version)
		if err != nil || len(removed) > 0 {
			return err
		}

		other, err := c.query(`SELECT name FROM `+table+` WHERE name=?`, name)
		if len(other) > 0 {
			return backends.ErrConflict
		}
		return err
	})
	return err
}

// Delete implements [backends.Store].
func (s *Store) Delete(ctx context.Context, names ...string) error {
	_, err := s.do(ctx, func(c *conn, _ *opResult) (err error) {
		for i := 0; i < len(names) && err == nil; i++ {
			_, err = c.query(`DELETE FROM `+table+` WHERE name=?`, names[i])
		}
		return err
	})
	return err
}

// Watch implements [backends.Watcher] by polling every 40 ms. It also returns when a holder named
// in the document dies.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	for before := 0; ; {
		items, _, err := s.Load(ctx, name)
		if err != nil || items[0].Version != version {
			return err
		}
		alive := s.countAlive(items[0].Data)
		if alive < before {
			return nil
		}
		if before = alive; !retry.Sleep(ctx, 40*time.Millisecond) {
			return retry.Ended(ctx)
		}
	}
}

// Close closes the connection. If the write-ahead log is large, Close checkpoints it first, because
// the next run has to read the whole log. A checkpoint waits for the disk, so the threshold is set
// such that only about one run in sixteen performs one.
func (s *Store) Close() error {
	select {
	case s.turn <- struct{}{}:
	case <-time.After(100 * time.Millisecond): // a hung disk must not prevent lockrun from exiting
		return nil
	}
	defer func() { <-s.turn }()
	if fi, err := os.Stat(s.file() + "-wal"); err == nil && fi.Size() > checkpointSize && !s.readOnly {
		_, _ = s.c.query("PRAGMA wal_checkpoint(TRUNCATE)") // if the log is in use, a later Close checkpoints it
	}
	s.disconnect()
	return nil
}

// conn is a database connection. It uses the driver directly, because the pool in database/sql
// would double the cost of a run.
type conn struct{ driver.Conn }

// query runs a statement and returns up to three columns of each row as an Item's name, version and
// data.
func (c *conn) query(text string, args ...any) (all []backends.Item, err error) {
	rows, err := c.rows(text, args...)
	for _, row := range rows {
		var is [3]string
		copy(is[:], row)
		all = append(all, backends.Item{Name: is[0], Version: is[1], Data: []byte(is[2])})
	}
	return all, err
}

// change runs a statement and reports whether it changed a row. It avoids RETURNING, which would
// cost a temporary table.
func (c *conn) change(text string, args ...any) (bool, error) {
	if c == nil {
		return false, nil
	}

	result, err := c.Conn.(driver.ExecerContext).ExecContext(context.Background(), text, numbered(args))
	if err != nil {
		return false, err
	}

	n, err := result.RowsAffected()
	return n > 0, err
}

func numbered(args []any) []driver.NamedValue {
	named := make([]driver.NamedValue, len(args))
	for i, a := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: a}
	}
	return named
}

// rows runs a statement and returns its rows as strings. A nil conn, which stands for a missing
// file, returns no rows. No cancellable context is passed, because the drivers would start a
// goroutine to watch it, and no statement here waits for a lock.
func (c *conn) rows(text string, args ...any) (all [][]string, err error) {
	if c == nil {
		return nil, nil
	}

	rows, err := c.Conn.(driver.QueryerContext).QueryContext(context.Background(), text, numbered(args))
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	values := make([]driver.Value, len(rows.Columns()))
	for {
		err := rows.Next(values)
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return all, err
		}

		row := make([]string, len(values))
		for i, v := range values {
			row[i] = asText(v)
		}
		all = append(all, row)
	}
}

func asText(v driver.Value) string {
	switch v := v.(type) {
	case nil:
		return ""
	case []byte:
		return string(v)
	}
	return fmt.Sprint(v)
}
