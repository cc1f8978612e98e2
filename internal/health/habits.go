package health

import (
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// habits is what to expect of a job. A field is zero if the job's runs do not tell.
type habits struct {
	usual, longest time.Duration // of a successful run
	every          time.Duration
	due            time.Time // of the run after the last one
	cron           *schedule.Schedule
	delay          time.Duration // from a tick to its start, as with --splay
}

// runsByHand is how many runs without --schedule a scheduled job may have in a row. After more, it has no schedule.
const runsByHand = 3

func habitsOf(e *backends.Entry) (h habits) {
	runs := slices.DeleteFunc(slices.Clone(e.Recent), func(r backends.Record) bool { return !r.Outcome.Started() })

	h.usual, h.longest = durations(runs)
	h.every = rhythm(runs)
	if h.every > 0 {
		h.due = runs[0].StartedAt.Add(h.every).Round(time.Minute)
	}

	for _, s := range e.Running() {
		runs = slices.Insert(runs, 0, backends.Record{Schedule: s.Schedule, Zone: s.Zone, RunID: s.RunID, StartedAt: *s.AcquiredAt})
	}

	i := slices.IndexFunc(runs, func(r backends.Record) bool { return r.Schedule != "" })
	if i >= 0 && i <= runsByHand {
		h.useSchedule(&runs[i], runs[0].StartedAt)
	}

	if len(runs) > 0 {
		h.excuseUntil(runs[0].EndedAt)
	}

	return h
}

// excuseUntil expects no start before the last run has ended: the lock was there to prevent it.
func (h *habits) excuseUntil(end time.Time) {
	switch {
	case h.due.IsZero(), h.due.After(end):
	case h.cron != nil:
		h.due = h.cron.After(end)
	case h.every > 0:
		h.due = h.due.Add(end.Sub(h.due).Truncate(h.every) + h.every)
	}
}

// useSchedule expects the job at the ticks of a run's schedule. last is the job's latest start.
func (h *habits) useSchedule(r *backends.Record, last time.Time) {
	cron := parsed(r.Schedule, r.Zone)
	if cron == nil {
		return
	}

	if h.every == 0 {
		next := cron.After(last)
		h.every = cron.After(next).Sub(next)
		h.due = last.Add(h.every).Round(time.Minute)
	}

	// An earlier release recorded no zone. Its run id shows whether this host's is the right one.
	tick, err := time.Parse(time.RFC3339, r.RunID)
	if err != nil || !cron.Before(tick).Equal(tick) {
		return
	}

	h.cron = cron
	h.delay = min(max(r.StartedAt.Sub(tick), 0), time.Hour)
	h.due = cron.After(latest(tick, last))
}

// slack is how long after it is due a job may still start.
func (h *habits) slack() time.Duration {
	return h.delay + min(max(h.every/10, 2*time.Minute), time.Hour)
}

// next returns the first tick after now and after the pause.
func (h *habits) next(now time.Time, pause *backends.State) time.Time {
	switch {
	case h.cron == nil, pause != nil && pause.ExpiresAt == nil:
		return time.Time{}
	case pause != nil:
		now = pause.ExpiresAt.Add(-time.Microsecond)
	}

	return latest(h.due, h.cron.After(now))
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// durations looks at the runs that came to a good end by themselves. It takes three to know the longest.
func durations(runs []backends.Record) (usual, longest time.Duration) {
	var all []time.Duration
	for _, r := range runs {
		if r.Outcome == backends.Succeeded && r.Signal == "" {
			all = append(all, r.EndedAt.Sub(r.StartedAt))
		}
	}

	if len(all) >= 3 {
		longest = slices.Max(all)
	}

	return median(all), longest
}

// rhythm returns the time between starts if three quarters of them keep to it. What follows a failure may be a retry,
// and does not count.
func rhythm(runs []backends.Record) time.Duration {
	var gaps []time.Duration
	for i, r := range runs {
		if r.Slot != nil && *r.Slot > 0 {
			return 0
		}
		if i > 0 && r.Outcome == backends.Succeeded {
			gaps = append(gaps, runs[i-1].StartedAt.Sub(r.StartedAt))
		}
	}

	every, regular := median(gaps).Round(time.Minute), 0
	for _, gap := range gaps {
		if (gap - every).Abs() <= every/5 {
			regular++
		}
	}

	if regular < 2 || 4*regular < 3*len(gaps) {
		return 0
	}
	return every
}

func median(all []time.Duration) time.Duration {
	if len(all) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(all))[len(all)/2]
}

// schedules keeps what parsed has returned. Many keys share a schedule, and a zone is read from a file.
var schedules sync.Map

// parsed returns a schedule, or nil. If this host does not know the zone, it tries its own.
func parsed(expr, zone string) *schedule.Schedule {
	key := [2]string{expr, zone}
	if known, ok := schedules.Load(key); ok {
		return known.(*schedule.Schedule)
	}

	cron, err := schedule.ParseIn(expr, zone)
	if err != nil {
		cron, _ = schedule.Parse(expr)
	}
	schedules.Store(key, cron)

	return cron
}
