package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
)

// A lock prevents overlapping runs, but not duplicate ones: if a job is short and one host's cron
// is late, that host finds the key free and runs the job again. The key's recent records reveal
// this, so a run can warn about it without an extra request.

// FirstRepeat returns a successful run that another host started in the current minute, or nil. The
// caller uses it to warn that request r is running the job a second time.
//
// It returns nil if r prevents duplicates, as with a run id, or permits them, as with --rerun. It
// also returns nil if the recent records already contain a duplicate, so that a job that runs every
// minute does not warn each time.
func (d *Document) FirstRepeat(r backends.Request, at Moment) *backends.Record {
	plain := r.RunID == "" && r.Slots <= 1 && r.HoldAtLeast == 0 && !r.Rerun && r.Job == ""
	// r can only duplicate a success from the current minute. Usually there is none, so the records
	// need no parsing.
	succeededLately := d.Log.LastSuccess != nil && !d.Log.LastSuccess.EndedAt.Before(minuteOf(at.Now))
	if !plain || !succeededLately {
		return nil
	}

	runs := d.Log.Records()
	for i, later := range runs {
		if later.RunID == "" && later.Outcome.Started() && repeatedBy(later, runs[i+1:]) != nil {
			return nil
		}
	}

	return repeatedBy(backends.Record{Holder: r.Holder, Host: r.Host, StartedAt: at.Now}, runs)
}

// repeatedBy returns the earlier run that `run` duplicates, or nil. That is a successful run that
// started in the same minute on a different host.
func repeatedBy(run backends.Record, earlier []backends.Record) *backends.Record {
	i := slices.IndexFunc(earlier, func(e backends.Record) bool {
		otherHost := e.Holder != run.Holder || e.Host != run.Host
		succeeded := e.Outcome == backends.Succeeded && !health.IsMark(&e)

		return otherHost && succeeded && minuteOf(e.StartedAt).Equal(minuteOf(run.StartedAt))
	})
	if i < 0 {
		return nil
	}
	return &earlier[i]
}

func minuteOf(t time.Time) time.Time { return t.Truncate(time.Minute) }
