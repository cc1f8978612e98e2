package terminal

import (
	"cmp"
	"context"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// outputQuoter finds the stored output of the runs that check reports.
type outputQuoter struct {
	from      survey.Source
	advise    Adviser
	multiline bool  // quote several lines instead of one
	err       error // the first error; it ends further reads, so that an outage costs one timeout instead of one per job
}

// quote returns the lines about the output of the run that makes a job unhealthy, or nil if that
// run has no stored output.
func (q *outputQuoter) quote(ctx context.Context, e *core.Entry, v health.Verdict) []string {
	token, output, intro := unfinishedRun(e, v), "", "last output"

	switch {
	case token != 0:
		s := q.snapshot(ctx, e.Key, token)
		if q.err != nil {
			return wrapped(q.err.Error())
		}
		if s != nil {
			output, intro = s.Output, "output as of "+utc(s.CapturedAt)
		}
	case v.Health == health.Failed:
		token, output = v.Last.Token, withOutput(v.Last, e.Records).Output
	}

	lines := quoted(output, intro, cmp.Or(q.advise.Logs(e.Key, token), q.advise.Command("logs")), q.multiline)

	// One line is not enough to decide what to do about an unresolved run.
	if len(lines) == 1 && slices.ContainsFunc(e.Unresolved, func(r unresolved.Run) bool { return r.Token == token }) {
		lines = append(lines, choose("to see the run's output", "", q.advise.Logs(e.Key, token)).lines()...)
	}
	return lines
}

func (q *outputQuoter) snapshot(ctx context.Context, key string, token int64) (s *snapshot.Snapshot) {
	if q.err == nil {
		s, q.err = q.from.Snapshot(ctx, key, token)
	}
	return s
}

// unfinishedRun returns the token of the slow or crashed run that makes a job unhealthy, or 0.
func unfinishedRun(e *core.Entry, v health.Verdict) int64 {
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
