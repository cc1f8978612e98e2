package health

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Supersedes reports whether runs, newest first, say more about a job's schedule than an
// expectation that began at since. That requires a run of a later tick, or so many runs without a
// schedule that the job no longer counts as scheduled.
func Supersedes(runs []backends.Record, since time.Time) bool {
	manual := 0
	for _, r := range runs {
		switch tick := tickOf(&r); {
		case IsMark(&r), !r.StartedAt.After(since):
		case r.Schedule == "":
			if manual++; manual > maxManualRuns {
				return true
			}
		case tick.IsZero(), tick.After(since):
			return true
		case !IsBackfill(&r): // an earlier tick started late, and must not bring its schedule back
			return false
		}
	}
	return false
}

// expecting returns b after the job has changed to each expected schedule that no run has
// superseded. A start that was missed under an earlier schedule remains missed.
func (b baseline) expecting(e *core.Entry) baseline {
	if len(e.Expected) == 0 {
		return b
	}

	runs := StartedRuns(e)
	for _, x := range e.Expected {
		cron := schedule.Recorded(x.Schedule, x.Zone)
		if cron == nil || Supersedes(runs, x.Since) {
			continue
		}

		earlier, last := b, schedule.Latest(x.Since, b.served)
		b = baseline{schedule: x.Schedule, zone: x.Zone, cron: cron, due: cron.After(last), every: intervalAfter(cron, last),
			served: earlier.served, delay: max(earlier.delay, x.Splay), expected: x}
		b.compare(e, runs)

		if !earlier.missed.IsZero() && !earlier.missed.After(x.Cutoff) {
			b.missed = earlier.missed
		}
	}
	return b
}
