package sqlite

import (
	"context"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Layout 0 (the format of release 0.1.0) has the tables keys, leases, runs and history. Migration
// adds the current table to the same file.
const (
	oldApplicationID = 0x6c6b726e
	unmigrated       = "1" // the user_version before migration

	// fence blocks the old release's grants. Only grants insert into leases, so running jobs can
	// still renew and release their leases.
	fence = `CREATE TRIGGER IF NOT EXISTS fence BEFORE INSERT ON leases
		BEGIN SELECT RAISE(ABORT, 'a newer lockrun uses this database: upgrade lockrun'); END`
)

type oldTables struct {
	layout0.Tables
	store   *Store
	timeout time.Duration
}

// Layout0 gives lockrun's migration access to the data of release 0.1.0.
func (s *Store) Layout0(timeout time.Duration) layout0.Source {
	o := &oldTables{store: s, timeout: timeout}
	o.Tables = layout0.Tables{History: o.history, Runs: o.runs}
	return o
}

// do is like Store.do, but does nothing if the database file does not exist.
func (o *oldTables) do(ctx context.Context, f operation) (opResult, error) {
	return retry.Within(ctx, o.timeout, func(ctx context.Context) (opResult, error) {
		return o.store.inTurn(ctx, func(a *opResult) error {
			if _, err := os.Stat(o.store.path); err != nil {
				return nil
			}
			return o.store.attempt(ctx, f, a)
		})
	})
}

func (o *oldTables) rows(ctx context.Context, text string, args ...any) ([][]string, error) {
	a, err := o.do(ctx, func(c *conn, a *opResult) (err error) {
		a.rows, err = c.rows(text, args...)
		return err
	})
	return a.rows, err
}

// oldVersion returns the user_version of a database that the old release created, and "" for any
// other database.
func oldVersion(c *conn) (string, error) {
	id, err := c.rows("PRAGMA application_id")
	if len(id) == 0 || layout0.Number(id[0][0]) != oldApplicationID {
		return "", err
	}

	version, err := c.rows("PRAGMA user_version")
	if err != nil {
		return "", err
	}
	return version[0][0], nil
}

// version returns the result of oldVersion. It also discards the preview if the file has since been
// migrated, or if a -wal file has appeared, whose changes an immutable connection cannot see.
func (o *oldTables) version(ctx context.Context) (string, error) {
	a, err := o.do(ctx, func(c *conn, a *opResult) error {
		version, err := oldVersion(c)
		a.rows = [][]string{{version}}

		if s := o.store; err == nil && s.preview != "" {
			thawed := s.immutable && unix.Access(s.file()+"-wal", unix.F_OK) == nil
			if version != unmigrated || thawed {
				s.disconnect()
			}
		}
		return err
	})
	if len(a.rows) == 0 {
		return "", err
	}
	return a.rows[0][0], err
}

func (o *oldTables) Found(ctx context.Context) (bool, error) {
	version, err := o.version(ctx)
	return version == unmigrated, err
}

// Preview implements layout0.Embedded.
func (o *oldTables) Preview() bool { return o.store.readOnly }

func (o *oldTables) Fence(ctx context.Context) error {
	_, err := o.do(ctx, func(c *conn, _ *opResult) error {
		if o.Preview() {
			return o.copyTable(c)
		}
		return execute(c, fence, schema)
	})
	return err
}

// copyTable shadows the current table with a temporary copy, into which a read-only process can
// migrate the old data. It recreates the copy if the database has changed.
func (o *oldTables) copyTable(c *conn) error {
	version, err := c.rows("PRAGMA data_version")
	if len(version) == 0 || version[0][0] == o.store.preview {
		return err
	}
	exists, err := c.rows(`SELECT 1 FROM main.sqlite_master WHERE name=?`, table)
	if err != nil {
		return err
	}

	steps := []string{"DROP TABLE IF EXISTS temp." + table, "CREATE TEMP TABLE " + table + columns}
	if len(exists) > 0 {
		steps = append(steps, "INSERT INTO temp."+table+" SELECT * FROM main."+table)
	}
	if err := execute(c, steps...); err != nil {
		return err
	}

	o.store.preview = version[0][0]
	return nil
}

func execute(c *conn, statements ...string) error {
	for _, text := range statements {
		if _, err := c.rows(text); err != nil {
			return err
		}
	}
	return nil
}

// Finish raises user_version, so that every command of the old release reports that it is too old
// for this file.
func (o *oldTables) Finish(ctx context.Context) error {
	if o.Preview() {
		return nil
	}
	_, err := o.rows(ctx, "PRAGMA user_version=2")
	return err
}

func (o *oldTables) Keys(ctx context.Context) ([]layout0.Key, error) {
	version, err := o.version(ctx)
	if err != nil || version == "" {
		return nil, err
	}

	leases, err := o.rows(ctx, `SELECT key, slot, token, attempt, run_id, holder, host, pid, (waited+500)/1000,
		acquired, expires, hold, released OR recorded, NOT released AND boot=? AND (expires_boot>? OR expires>?),
		(ttl+500)/1000, owner, live FROM leases`, boottime.BootID(), int64(boottime.Now()), time.Now().UnixMicro())
	if err != nil {
		return nil, err
	}
	for _, r := range leases {
		if o.died(r[15], layout0.Number(r[16])) {
			r[13] = "0"
		}
	}

	keys, err := o.rows(ctx, `SELECT key, token, starts, pause_by, pause_reason, paused, pause_until FROM keys`)
	return layout0.KeysOfRows(leases, keys), err
}

// died reports whether a holder running the old release has released its liveness lock in the -live
// file. inode is the inode of the file that the holder locked.
func (o *oldTables) died(owner string, inode int64) bool {
	f, err := os.Open(o.store.file() + "-live")
	if err != nil {
		return false
	}
	defer f.Close()

	var st unix.Stat_t
	err = unix.Fstat(int(f.Fd()), &st)
	if err != nil || int64(st.Ino) != inode {
		return false
	}

	bits, err := strconv.ParseUint(owner[:min(16, len(owner))], 16, 64)
	return err == nil && !locked(f, int64(bits&(1<<62-1)), 1)
}

func (o *oldTables) history(ctx context.Context, key string, kind, after int64) ([][]string, error) {
	return o.rows(ctx, `SELECT seq, token, run_id, attempt, holder, host, pid, slot, outcome, reason, exit_code,
		started, ended, (waited+500)/1000, (duration+500)/1000, backend
		FROM history WHERE key=? AND refused=? AND seq>? ORDER BY seq LIMIT ?`, key, kind, after, int64(layout0.Batch))
}

func (o *oldTables) runs(ctx context.Context, key, after string) ([][]string, error) {
	return o.rows(ctx, `SELECT run_id, attempts, at, done FROM runs WHERE key=? AND run_id>? ORDER BY run_id LIMIT ?`,
		key, after, int64(layout0.Batch))
}
