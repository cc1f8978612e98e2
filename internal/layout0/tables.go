package layout0

import (
	"context"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// The old release used the same tables in SQLite and MySQL, under different names. Both Sources
// select the columns that this file parses. Times and durations are in microseconds, and NULL is
// represented as "".

// Number parses an integer. It returns 0 if text is not an integer.
func Number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// Optional parses an integer and multiplies it by unit. It returns nil if text is not an integer.
func Optional[T int | time.Duration](text string, unit T) *T {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return nil
	}
	return new(T(n) * unit)
}

// Time parses microseconds since the Unix epoch.
func Time(text string) time.Time { return Micros(Number(text)) }

// Duration converts microseconds to a time.Duration.
func Duration(micros int64) time.Duration { return time.Duration(micros) * time.Microsecond }

// KeysOfRows joins the rows of two tables. The caller must query leases first, so that keys
// includes the effects of a run that ends between the two queries. The columns are:
//
//	leases: key, slot, token, attempt, run id, holder, host, pid, waited, acquired, expires,
//	        hold, recorded, live, ttl
//	keys:   key, token, starts, paused by, reason, at, until
func KeysOfRows(leases, keys [][]string) []Key {
	byKey := map[string][]Lease{}
	for _, r := range leases {
		byKey[r[0]] = append(byKey[r[0]], Lease{
			Slot: int(Number(r[1])), Token: Number(r[2]), Attempt: int(Number(r[3])), RunID: r[4],
			Holder: r[5], Host: r[6], PID: int(Number(r[7])), Waited: Duration(Number(r[8])),
			At: Time(r[9]), Expires: Time(r[10]), Hold: Time(r[11]), Recorded: r[12] == "1", Live: r[13] == "1",
			TTL: Duration(Number(r[14])),
		})
	}

	all := make([]Key, len(keys))
	for i, r := range keys {
		all[i] = Key{Name: r[0], Token: Number(r[1]), Starts: int(Number(r[2])), Leases: byKey[r[0]]}
		if r[5] != "" {
			all[i].Pause = &Pause{By: r[3], Reason: r[4], At: Time(r[5]), Until: Time(r[6])}
		}
	}
	return all
}

// Tables implements the Source methods that read a key's history. Each function returns up to
// [Batch] rows whose first column is greater than after, ordered by that column.
type Tables struct {
	// History returns runs (kind 0) or refusals (kind 1). The columns are number, token, run id,
	// attempt, holder, host, pid, slot, outcome, reason, exit code, started, ended, waited,
	// duration and backend.
	History func(ctx context.Context, key string, kind, after int64) ([][]string, error)

	// Runs returns the columns run id, attempts, last change and done.
	Runs func(ctx context.Context, key, after string) ([][]string, error)
}

// Records implements Source.
func (t Tables) Records(ctx context.Context, key string) (all []Record, err error) {
	for kind := range int64(2) {
		for after, more := int64(0), true; more; {
			rows, err := t.History(ctx, key, kind, after)
			if err != nil {
				return nil, err
			}

			for _, r := range rows {
				all = append(all, Record{Record: recordOfRow(key, r)})
				after = Number(r[0])
			}
			more = len(rows) == Batch
		}
	}
	return all, nil
}

func recordOfRow(key string, r []string) backends.Record {
	return backends.Record{
		Key: key, Token: Number(r[1]), RunID: r[2], Attempt: int(Number(r[3])),
		Holder: r[4], Host: r[5], PID: int(Number(r[6])), Slot: Optional(r[7], 1),
		Outcome: backends.Outcome(r[8]), Reason: r[9], ExitCode: Optional(r[10], 1),
		StartedAt: Time(r[11]), EndedAt: Time(r[12]), Waited: Duration(Number(r[13])),
		Duration: Optional(r[14], time.Microsecond), Backend: r[15],
	}
}

// Marks implements Source.
func (t Tables) Marks(ctx context.Context, key string, each func([]Mark) error) error {
	for after := ""; ; {
		rows, err := t.Runs(ctx, key, after)
		if err != nil {
			return err
		}

		marks := make([]Mark, len(rows))
		for i, r := range rows {
			marks[i] = Mark{RunID: r[0], Attempts: int(Number(r[1])), At: Time(r[2]), Done: Time(r[3])}
			after = r[0]
		}

		err = each(marks)
		if err != nil || len(rows) < Batch {
			return err
		}
	}
}
