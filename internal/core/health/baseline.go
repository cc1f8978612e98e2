package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// habits is what to expect of a job. A field is zero if the job's runs do not tell.
type habits struct {
	usual, longest time.Duration // of a successful run
	successes      int           // that these two come from
	schedule, zone string
	every          time.Duration
	due            time.Time // of the run after the last one
	cron           *schedule.Schedule
	delay          time.Duration // from a tick to its start, as with --splay
}

// runsByHand is how many runs without --schedule a scheduled job may have in a row. After more, it has no schedule.
const runsByHand = 3

func habitsOf(e *backends.Entry) (h habits) {
	runs := slices.DeleteFunc(slices.Clone(e.Recent), func(r backends.Record) bool { return !r.Outcome.Started() })

	took := durations(runs)
	h.usual, h.longest, h.successes = median(took), slices.Max(append(took, 0)), len(took)

	onTime := slices.DeleteFunc(slices.Clone(runs), func(r backends.Record) bool { return IsBackfill(&r) || IsMark(&r) })
	h.every = rhythm(onTime)
	if h.every > 0 {
		h.due = onTime[0].StartedAt.Add(h.every).Round(time.Minute)
	}

	runs = slices.Concat(runningOf(e), runs)
	if len(runs) == 0 {
		return habitsWithoutRuns(e)
	}

	i := slices.IndexFunc(runs, func(r backends.Record) bool { return r.Schedule != "" })
	if i >= 0 && i <= runsByHand {
		h.useSchedule(&runs[i], servedUntil(runs))
	}

	for _, r := range slices.Backward(runs) {
		h.excuseTicksOf(runs)

		// A backfill excuses only the ticks that came while it had the key, and none that was missed before.
		if !IsBackfill(&r) || h.due.After(r.StartedAt.Add(-time.Minute)) {
			h.excuseUntil(r.EndedAt)
		}
	}
	h.excuseTicksOf(runs)

	for _, s := range e.Ticks {
		if s.Fate == backends.TickPaused && h.cron != nil && s.Has(h.due) { // such a tick is not missed, and not owed
			h.excuseUntil(s.Last)
			h.excuseTicksOf(runs)
		}
	}

	return h
}

// habitsWithoutRuns expects a job that has never started at the first tick that it has let pass, if there is one.
func habitsWithoutRuns(e *backends.Entry) (h habits) {
	for _, s := range e.Ticks {
		stillBlocked := s.Fate == backends.TickSkipped && e.At.Sub(s.First) > h.slack() // the store waits only for a missed tick
		if s.Fate == backends.TickMissed || stillBlocked {
			return habits{schedule: s.Schedule, zone: s.Zone, cron: parsed(s.Schedule, s.Zone), due: s.First}
		}
	}
	return h
}

// servedUntil returns the time after which the job's next tick is due. That is its latest start, but a backfill counts as
// started at its tick. If only backfills are known, nothing tells which ticks have run, and the latest start has to do.
func servedUntil(runs []backends.Record) (until time.Time) {
	onlyBackfills := true
	for _, r := range runs {
		switch {
		case !IsBackfill(&r):
			until, onlyBackfills = schedule.Latest(until, r.StartedAt), false
		case !isAhead(&r):
			until = schedule.Latest(until, tickOf(&r))
		}
	}

	if onlyBackfills {
		return runs[0].StartedAt
	}
	return until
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

// excuseTicksOf expects no start at a tick that has run ahead of its time. The ticks before such a one are still due.
func (h *habits) excuseTicksOf(runs []backends.Record) {
	ranAhead := func(r backends.Record) bool { return r.RunID == h.due.UTC().Format(time.RFC3339) }

	for h.cron != nil && !h.due.IsZero() && slices.ContainsFunc(runs, ranAhead) {
		h.due = h.cron.After(h.due)
	}
}

// useSchedule expects the job at the ticks of a run's schedule. The next one is due after last.
func (h *habits) useSchedule(r *backends.Record, last time.Time) {
	h.schedule, h.zone = r.Schedule, r.Zone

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
	h.due = cron.After(last)
	if r.StartedAt.Before(cron.After(tick)) && !IsMark(r) { // otherwise it has made up for an old tick
		h.delay = min(max(r.StartedAt.Sub(tick), 0), time.Hour)
	}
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

	return schedule.Latest(h.due, h.cron.After(now))
}

// tooLong reports whether a run that goes on is slow.
//
// Until three successes show what is usual, the schedule has to do. Without one, the job may be a service.
func (h *habits) tooLong(started, now time.Time) bool {
	took := now.Sub(started)
	switch {
	case took <= max(2*h.longest, NeverSlow):
		return false
	case h.successes >= 3:
		return true
	case h.schedule == "", took < time.Hour:
		return false
	case h.cron == nil:
		return h.every > 0 && took > 2*h.every
	}

	own := schedule.Latest(started, h.cron.Tick(started)) // a host's clock may be a little ahead
	return !now.Before(h.cron.After(h.cron.After(own)).Add(-tickSkew))
}

// tickSkew is how early, by the store's clock, a host may ask for a tick.
const tickSkew = 5 * time.Second

// durations returns those of the runs that came to a good end by themselves.
func durations(runs []backends.Record) (all []time.Duration) {
	for _, r := range runs {
		if r.Outcome == backends.Succeeded && r.Signal == "" && !IsMark(&r) {
			all = append(all, r.EndedAt.Sub(r.StartedAt))
		}
	}

	return all
}

// cronDelay is how long after the full minute a job of cron may ask for its lease.
const cronDelay = 5 * time.Second

// rhythm returns the time between starts if three quarters of them keep to it. What follows a failure may be a retry,
// and does not count.
//
// A person may start a job three times at about the same distance. So it takes five starts, or three that are as punctual as cron's.
func rhythm(runs []backends.Record) time.Duration {
	asked := func(r backends.Record) time.Time { return r.StartedAt.Add(-r.Waited) }
	onTheMinute := func(t time.Time) bool { return t.Sub(t.Round(time.Minute)).Abs() <= cronDelay }

	var gaps, punctual []time.Duration
	for i, r := range runs {
		if r.Slot != nil && *r.Slot > 0 {
			return 0
		}
		if i == 0 || r.Outcome != backends.Succeeded {
			continue
		}

		from, to := asked(r), asked(runs[i-1])
		gaps = append(gaps, to.Sub(from))
		if onTheMinute(from) && onTheMinute(to) {
			punctual = append(punctual, to.Sub(from))
		}
	}

	every := median(gaps).Round(time.Minute)
	regular := countNear(gaps, every, max(every/10, 2*cronDelay))
	mostlyRegular := 4*regular >= 3*len(gaps)
	enoughStarts := regular >= 4 || countNear(punctual, every, 2*cronDelay) >= 2
	if !mostlyRegular || !enoughStarts {
		return 0
	}
	return every
}

func countNear(all []time.Duration, to, within time.Duration) (n int) {
	for _, d := range all {
		if (d - to).Abs() <= within {
			n++
		}
	}
	return n
}

func median(all []time.Duration) time.Duration {
	if len(all) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(all))[len(all)/2]
}

// parsed returns a schedule, or nil. If this host does not know the zone, it tries its own.
func parsed(expr, zone string) *schedule.Schedule {
	cron := schedule.Recorded(expr, zone)
	if cron == nil {
		return schedule.Recorded(expr, "")
	}
	return cron
}
