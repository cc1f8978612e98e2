package roster

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// request is one holder's request to run a tick, whether it was granted or refused.
type request struct {
	holder         string
	tick, at       time.Time
	schedule, zone string
}

// requestsIn returns the requests found in e's records, leases and queues, oldest first.
func requestsIn(e *core.Entry) (all []request) {
	add := func(runID string, a request) {
		if a.holder == "" || a.schedule == "" {
			return
		}

		if tick, isTime := schedule.ParseTime(runID); isTime {
			a.tick = tick.UTC()
			all = append(all, a)
		}
	}

	for _, records := range [][]backends.Record{e.Recent, e.Records} {
		for i := range records {
			if r := &records[i]; !r.Outcome.Note() && !health.IsMark(r) {
				add(r.RunID, request{holder: r.Holder, at: r.StartedAt.Add(-r.Waited), schedule: r.Schedule, zone: r.Zone})
			}
		}
	}

	for _, s := range e.States {
		if s.State != backends.Held || s.AcquiredAt == nil {
			continue
		}

		add(s.RunID, request{holder: s.Holder, at: *s.AcquiredAt, schedule: s.Schedule, zone: s.Zone})
		for _, q := range s.Queue { // waiters do not record a schedule, so use the lease's
			add(q.RunID, request{holder: q.Holder, at: q.Since, schedule: s.Schedule, zone: s.Zone})
		}
	}

	slices.SortStableFunc(all, func(a, b request) int { return a.at.Compare(b.at) })
	return all
}

// tickAfter returns the tick that follows t, or the zero time if this host cannot parse the
// schedule.
func tickAfter(t time.Time, expr, zone string) time.Time {
	s := schedule.Recorded(expr, zone)
	if s == nil {
		return time.Time{}
	}
	return s.After(t)
}

// leeway is how early or late a host's cron may start a job.
const leeway = time.Minute

// punctual reports whether the request was for the tick that was current at the time.
func punctual(req request) bool {
	if delay := req.at.Sub(req.tick); delay < leeway {
		return delay > -2*leeway
	}
	return req.at.Before(tickAfter(req.tick, req.schedule, req.zone).Add(leeway))
}

func inARow(ticks []time.Time, expr, zone string) bool {
	for i := 1; i < len(ticks); i++ {
		if !tickAfter(ticks[i-1], expr, zone).Equal(ticks[i]) {
			return false
		}
	}
	return true
}
