package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
)

// A lock alone keeps runs apart, but does not keep a job from running twice. If the job is short and one host's cron is late,
// that host finds the key free. The key's last records show that, so a run can say it without a further request.

// FirstRepeat returns the success of another host that a run which r starts now would repeat, or nil.
//
// It returns nil if r has an option that settles the matter. It does so too while the last records show a repeat already:
// somebody has been told, and a job that runs each minute must not send a mail each time.
func (d *Document) FirstRepeat(r backends.Request, at Moment) *backends.Record {
	plain := r.RunID == "" && r.Slots <= 1 && r.HoldAtLeast == 0 && !r.Rerun && r.Job == ""
	succeededLately := d.Log.LastSuccess != nil && !d.Log.LastSuccess.EndedAt.Before(minuteOf(at.Now)) // this spares most runs the parsing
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

// repeatedBy returns the one of the earlier runs that another host has started in the same minute, with success, or nil.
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
