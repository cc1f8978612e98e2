package show

import (
	"cmp"
	"context"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/snapshot"
)

// snapshotQuoter quotes the snapshots of slow and crashed jobs for check.
type snapshotQuoter struct {
	from   snapshot.Reader
	advise Adviser
	room   bool  // quote several lines instead of one
	err    error // the first error; it ends further reads, so that an outage costs one timeout instead of one per job
}

// quote returns the lines about the snapshot of the run that makes a job unhealthy, or nil if there is no snapshot.
func (q *snapshotQuoter) quote(ctx context.Context, e *backends.Entry, v health.Verdict) []string {
	token := unfinishedRun(e, v)
	if token == 0 {
		return nil
	}

	var s *snapshot.Snapshot
	if q.err == nil {
		s, q.err = q.from.Snapshot(ctx, e.Key, token)
	}

	switch {
	case q.err != nil:
		return wrapped(q.err.Error())
	case s == nil:
		return nil
	}

	command := cmp.Or(q.advise.line("logs", e.Key, "--token", fmt.Sprint(token)), "lockrun logs")
	return quoted(s.Output, "output as of "+utc(s.CapturedAt), command, q.room)
}

// unfinishedRun returns the token of the slow or crashed run that makes a job unhealthy, or 0.
func unfinishedRun(e *backends.Entry, v health.Verdict) int64 {
	switch {
	case v.Health == health.Slow && v.Overdue != nil:
		return v.Overdue.Token
	case v.Health == health.Slow:
		return health.Oldest(health.OwnRuns(e)).Token
	case v.Health == health.Failed && snapshot.RunOf(*withOutput(v.Last, e.Records)).Outcome == backends.Crashed:
		return v.Last.Token
	}
	return 0
}
