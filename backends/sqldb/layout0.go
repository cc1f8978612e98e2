package sqldb

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

// oldTables reads MySQL's layout 0 (the format of release 0.1.0): the leases in table T, plus
// T_keys, T_runs, T_history and T_schema.
//
// The current table is also named T. Migration therefore fills T_staged, and then renames T to
// T_leases and T_staged to T in one statement, so that no release ever finds T missing or partly
// filled.
type oldTables struct {
	layout0.Tables
	store   *Store
	timeout time.Duration
}

// Layout0 gives lockrun migrate access to the data of release 0.1.0. It returns nil if the store
// cannot have such data.
func (s *Store) Layout0(timeout time.Duration) layout0.Source {
	const longestOldName = 40
	if s.isPostgres() || len(s.tableName) > longestOldName {
		return nil
	}

	o := &oldTables{store: s, timeout: timeout}
	o.Tables = layout0.Tables{History: o.history, Runs: o.runs}
	return o
}

func (o *oldTables) table(suffix string) string {
	return o.store.withTable(o.store.tableName + suffix).table
}

func (o *oldTables) query(ctx context.Context, text string) ([][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	rows, err := o.store.query(ctx, text)
	var serverErr *refusal
	if errors.As(err, &serverErr) && serverErr.code.in("1044 1142 1143") {
		return nil, &backends.Error{Err: serverErr, Permanent: true,
			Remedy: "run the migration as a user with SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER and DROP on the database"}
	}

	all := make([][]string, len(rows))
	for i, row := range rows {
		all[i] = make([]string, len(row))
		for j, value := range row {
			all[i][j] = string(value)
		}
	}
	return all, err
}

// read selects the columns as bytes, whatever their types.
func (o *oldTables) read(ctx context.Context, from string, columns ...string) ([][]string, error) {
	return o.query(ctx, "SELECT CAST("+strings.Join(columns, " AS BINARY), CAST(")+" AS BINARY) FROM "+from)
}

func inMicros(column string) string {
	return "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', " + column + ")"
}

// has reports whether the table with this suffix is visible to the user and has column.
func (o *oldTables) has(ctx context.Context, suffix, column string) (bool, error) {
	where := fmt.Sprintf("table_schema = DATABASE() AND table_name = '%s' AND column_name = '%s'", // Open has validated the name
		o.store.tableName+suffix, column)
	rows, err := o.read(ctx, "information_schema.columns WHERE "+where, "1")
	return len(rows) > 0, err
}

func (o *oldTables) Found(ctx context.Context) (bool, error) { return o.has(ctx, "", "instance_id") }

// Fence adds a NOT NULL column without a default, which makes the old release's inserts fail. Only
// grants insert rows, so running jobs can still renew and release their leases.
func (o *oldTables) Fence(ctx context.Context) error {
	found, err := o.Found(ctx)
	if !found {
		return err
	}

	_, err = o.query(ctx, "ALTER TABLE "+o.table("")+" ADD COLUMN upgrade_lockrun TINYINT NOT NULL")
	if codeOf(err) == "1060" { // the column already exists
		return nil
	}
	return err
}

// Stage implements layout0.Staged.
func (o *oldTables) Stage(ctx context.Context) (backends.Store, error) {
	found, err := o.Found(ctx)
	if !found {
		return o.store, err
	}

	staged := o.store.withTable(o.store.tableName + "_staged")
	_, err = o.query(ctx, staged.InitPlan())
	return staged, err
}

// Finish swaps in the staged table. It also raises the schema version, so that the old release
// reports that it is too old for these tables.
func (o *oldTables) Finish(ctx context.Context) error {
	found, err := o.Found(ctx)
	if !found {
		return err
	}

	_, err = o.query(ctx, fmt.Sprintf("UPDATE %s SET version = 2; RENAME TABLE %s TO %s, %s TO %[2]s",
		o.table("_schema"), o.table(""), o.table("_leases"), o.table("_staged")))
	return err
}

func (o *oldTables) Keys(ctx context.Context) ([]layout0.Key, error) {
	leases, found, err := o.leases(ctx)
	if err == nil && !found { // the lease table may have been dropped to free its name
		found, err = o.has(ctx, "_keys", "run_seq")
	}
	if err != nil || !found {
		return nil, err
	}

	keys, err := o.read(ctx, o.table("_keys"),
		"job_name", "token", "starts", "pause_by", "pause_reason", inMicros("pause_time"), inMicros("pause_until"))
	return layout0.KeysOfRows(leases, keys), err
}

func (o *oldTables) leases(ctx context.Context) (rows [][]string, found bool, err error) {
	for _, suffix := range []string{"", "_leases"} {
		found, err = o.has(ctx, suffix, "instance_id")
		if found {
			rows, err = o.read(ctx, o.table(suffix),
				"job_name", "slot", "token", "attempt_count", "run_id", "holder", "host", "pid", "waited_us",
				inMicros("acquire_time"), inMicros("expire_time"), inMicros("hold_time"),
				"released", "(released = 0 AND expire_time > UTC_TIMESTAMP(6))", "0")
		}
		if found || err != nil {
			break
		}
	}
	return rows, found, err
}

func (o *oldTables) history(ctx context.Context, key string, kind, after int64) ([][]string, error) {
	from := fmt.Sprintf("%s WHERE job_name = x'%x' AND kind = %d AND seq > %d ORDER BY seq LIMIT %d",
		o.table("_history"), key, kind, after, layout0.Batch)
	return o.read(ctx, from, "seq", "token", "run_id", "attempt_count", "holder", "host", "pid", "slot", "outcome", "reason",
		"exit_code", inMicros("start_time"), inMicros("end_time"), "waited_us", "duration_us", "backend")
}

func (o *oldTables) runs(ctx context.Context, key, after string) ([][]string, error) {
	from := fmt.Sprintf("%s WHERE job_name = x'%x' AND run_id > x'%x' ORDER BY run_id LIMIT %d",
		o.table("_runs"), key, after, layout0.Batch)
	return o.read(ctx, from, "run_id", "attempts", inMicros("used_time"), inMicros("done_time"))
}
