package terminal

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// Rerun holds what an operator must know before rerunning an unsuccessful run.
type Rerun struct {
	Run *backends.Record

	RunningOn     string // the holder that is rerunning Run now, if any
	NoAttemptLeft bool   // known if the run's reason says so, it is unresolved, or a later run was refused
	Done          bool   // the tick or run id has since succeeded
}

// RerunOf examines what has happened to j since run.
func RerunOf(j Job, run *backends.Record) *Rerun {
	r := &Rerun{Run: run}

	for _, s := range health.OwnRuns(&core.Entry{States: j.States}) {
		if s.Key == run.Key && s.RunID == run.RunID && s.Token > run.Token {
			r.RunningOn = s.Holder
		}
	}

	for _, other := range j.Records {
		if other.Key != run.Key || other.RunID != run.RunID || run.RunID == "" {
			continue
		}

		runOrRefusal := other.Token == run.Token || other.Outcome.Refusal()
		spent := run.Attempt > 0 && runOrRefusal && reason.IsOutOfAttempts(other.Reason)
		succeeded := other.Outcome == backends.Succeeded && !health.IsUndoneMark(other) && !other.EndedAt.Before(run.EndedAt)
		r.NoAttemptLeft, r.Done = r.NoAttemptLeft || spent, r.Done || succeeded
	}

	for _, u := range j.Unresolved {
		r.NoAttemptLeft = r.NoAttemptLeft || (u.Key == run.Key && u.RunID == run.RunID && u.Attempts == run.Attempt)
	}

	return r
}

// Attempts returns the value of --attempts that allows one more start, or 0 if none is known to be
// needed.
func (r *Rerun) Attempts() int {
	if !r.NoAttemptLeft {
		return 0
	}
	return r.Run.Attempt + 1
}

// Caution returns the warning to show before a rerun, or "" if none is needed.
func (r *Rerun) Caution() string {
	switch {
	case r.NoAttemptLeft:
		return "the run has no attempt left and may be incomplete; check its work before you retry it"
	case health.Interrupted(r.Run):
		return "the run was interrupted and may be incomplete; check its work before running it again"
	}
	return ""
}
