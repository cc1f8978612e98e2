package terminal

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/snapshot"
)

// LogQuery selects the run whose output lockrun logs prints. Without Token, Latest or RunID, it
// selects the newest failed run that has output, or else the newest snapshot.
type LogQuery struct {
	Key    string
	Token  int64
	Latest bool   // the run that started last, even if it has no output
	RunID  string // the newest run of this run id or tick that has output
}

// Log is the result of a [LogQuery].
type Log struct {
	Output string // empty if the selected run has none

	// Incomplete is the error that prevented reading the leases or snapshots. Output then comes
	// from a record, which another store can supply while the main store is down.
	Incomplete error

	query    LogQuery
	filter   *runFilter         // of query.RunID
	noRuns   string             // what the history has of query.RunID, if it has no run
	run      *backends.Record   // the selected run, or nil
	snapshot *snapshot.Snapshot // nil if run has no snapshot, or if its record has the output
	runs     []backends.Record  // the runs that were read: finished ones, newest first, and then running ones
	now      time.Time          // on the store's clock
}

// Placeholder outcomes for runs that have no record.
const (
	stillRunning    backends.Outcome = "running"
	missedHeartbeat backends.Outcome = "overdue"
	unrecorded      backends.Outcome = "unrecorded"
)

// FindLog returns the output that q selects.
func FindLog(ctx context.Context, from survey.Source, q LogQuery) (*Log, error) {
	l := &Log{query: q, filter: newRunFilter(q.RunID)}
	if err := l.readRecords(ctx, from); err != nil {
		return nil, err
	}

	l.Incomplete = l.readLeases(ctx, from)
	l.runs = l.filter.apply(l.runs)
	l.selectRun()
	if l.Incomplete == nil {
		l.Incomplete = l.readSnapshot(ctx, from)
	}

	if l.Incomplete != nil && (l.Output == "" || q.Latest) {
		return nil, l.Incomplete
	}

	if q.RunID != "" && l.run == nil && len(l.runs) == 0 {
		others, err := l.filter.read(ctx, from, q.Key, core.Selection{})
		l.noRuns = l.filter.describe(from, q.Key, others)
		return l, err
	}
	return l, nil
}

// readRecords reads the history only as far back as the query requires.
func (l *Log) readRecords(ctx context.Context, from survey.Source) error {
	for r, err := range from.Records(ctx, backends.Query{Key: l.query.Key, Outcomes: backends.Runs}, core.Selection{Outputs: true}) {
		if err != nil {
			return err
		}
		if health.IsMark(&r) {
			continue
		}

		l.runs = append(l.runs, r)
		if l.endsSearch(r) {
			break
		}
	}
	return nil
}

// endsSearch reports whether the records after r, which all ended earlier, cannot change the
// result.
func (l *Log) endsSearch(r backends.Record) bool {
	switch {
	case l.query.Latest:
		return r.EndedAt.Before(l.newest().StartedAt)
	case l.query.Token != 0:
		return r.Token == l.query.Token
	case l.query.RunID != "":
		return r.RunID == l.query.RunID && r.Output != ""
	}
	return r.Output != ""
}

// readLeases adds the running jobs, and any run that has ended since readRecords.
func (l *Log) readLeases(ctx context.Context, from survey.Source) error {
	for e, err := range from.Survey(ctx, core.Selection{Keys: []string{l.query.Key}}) {
		if err != nil {
			return err
		}
		l.now = e.At

		for _, r := range e.Recent {
			if r.Token != 0 && l.withToken(r.Token) == nil {
				l.runs = append(l.runs, r)
			}
		}
		slices.SortStableFunc(l.runs, core.NewestFirst)

		for _, s := range health.OwnRuns(e) {
			run := backends.Record{Token: s.Token, RunID: s.RunID, Holder: s.Holder, StartedAt: *s.AcquiredAt, Outcome: stillRunning}
			if s.Overdue {
				run.Outcome = missedHeartbeat
			}
			l.runs = append(l.runs, run)
		}
	}
	return nil
}

// selectRun selects the run that matches the query, ignoring snapshots.
func (l *Log) selectRun() {
	switch {
	case l.query.Latest:
		l.run = l.newest()
	case l.query.Token != 0:
		l.run = l.withToken(l.query.Token)
	default:
		l.run = l.first(func(r backends.Record) bool { return r.Output != "" })
	}

	if l.run != nil {
		l.Output = l.run.Output
	}
}

// readSnapshot selects the first candidate that has output.
func (l *Log) readSnapshot(ctx context.Context, from snapshot.Reader) error {
	tokens, err := l.snapshotCandidates(ctx, from)
	if err != nil {
		return err
	}

	for _, token := range tokens {
		s, err := from.Snapshot(ctx, l.query.Key, token)
		if err != nil {
			return err
		}

		if s == nil || !l.filter.matches(s.RunID) {
			continue
		}

		// An empty snapshot of the latest run explains why there is no output, unless another run
		// has some.
		explains := l.Output == "" && len(l.runs) > 0 && token == l.newest().Token
		if s.Output != "" || l.query.namesRun() || explains {
			l.snapshot, l.Output, l.run = s, s.Output, cmp.Or(l.withToken(token), runOf(s))
		}
		if s.Output != "" {
			break
		}
	}
	return nil
}

// snapshotCandidates returns the tokens whose snapshots would match the query better than l.Output
// does, best first.
func (l *Log) snapshotCandidates(ctx context.Context, from snapshot.Reader) (tokens []int64, _ error) {
	switch {
	case l.query.namesRun() && l.Output != "":
		return nil, nil
	case l.query.Token != 0:
		return []int64{l.query.Token}, nil
	case l.query.Latest && l.run != nil:
		return []int64{l.run.Token}, nil
	}

	stored, err := from.SnapshotTokens(ctx, l.query.Key)
	if l.query.RunID != "" {
		return slices.DeleteFunc(stored, func(token int64) bool { return l.run != nil && token <= l.run.Token }), err
	}

	for _, r := range l.runs {
		if r.Output != "" {
			return tokens, err
		}
		if isFailure(r) && slices.Contains(stored, r.Token) {
			tokens = append(tokens, r.Token)
		}
	}
	return append(tokens, stored...), err
}

// namesRun reports whether q is about one particular run, so that no other run's output may be
// substituted.
func (q LogQuery) namesRun() bool { return q.Latest || q.Token != 0 }

// runOf describes the run of a snapshot whose record has left the history.
func runOf(s *snapshot.Snapshot) *backends.Record {
	run := &backends.Record{Token: s.Token, Holder: s.Holder, StartedAt: s.StartedAt, Outcome: unrecorded}
	if s.Final {
		run.Outcome = backends.Succeeded
	}
	return run
}

func isFailure(r backends.Record) bool {
	return !r.EndedAt.IsZero() && r.Outcome.Bad() && r.Outcome.Started()
}

// newest returns the run that started last, or nil.
func (l *Log) newest() *backends.Record {
	if len(l.runs) == 0 {
		return nil
	}
	return new(slices.MaxFunc(l.runs, byStart))
}

// byStart breaks ties by token, because some stores' clocks have a resolution of one second.
func byStart(a, b backends.Record) int {
	return cmp.Or(a.StartedAt.Compare(b.StartedAt), cmp.Compare(a.Token, b.Token))
}

func (l *Log) withToken(token int64) *backends.Record {
	return l.first(func(r backends.Record) bool { return r.Token == token })
}

func (l *Log) first(match func(backends.Record) bool) *backends.Record {
	if i := slices.IndexFunc(l.runs, match); i >= 0 {
		return &l.runs[i]
	}
	return nil
}
