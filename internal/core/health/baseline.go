package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// baseline is a job's expected behaviour, derived from its recent runs. A field is zero if it
// cannot be derived.
type baseline struct {
	usual, longest time.Duration // durations of successful runs
	successes      int           // sample size of usual and longest
	schedule, zone string
	every          time.Duration
	due            time.Time // when the next run is expected
	served         time.Time // see servedUntil
	missed         time.Time // the start for which the job is late
	cron           *schedule.Schedule
	delay          time.Duration    // between a tick and its run's start, as with --splay
	service        bool             // runs without a schedule now, and has never finished
	expected       core.Expectation // the source of schedule, unless a run is
}

// maxManualRuns is how many consecutive runs may omit --schedule before the job is no longer
// considered scheduled.
const maxManualRuns = 3

func baselineOf(e *core.Entry) (b baseline) {
	runs := startedOf(e)

	took := durations(runs)
	b.usual, b.longest, b.successes = median(took), slices.Max(append(took, 0)), len(took)
	b.service = b.successes == 0 && runsUnscheduled(e)

	onTime := slices.DeleteFunc(slices.Clone(runs), func(r backends.Record) bool { return IsBackfill(&r) || IsMark(&r) })
	b.every = inferInterval(onTime)
	if b.every > 0 {
		b.due = onTime[0].StartedAt.Add(b.every).Round(time.Minute)
	}

	// A refused tick has no record, but shows the job's schedule as a run does.
	if t := e.RefusedTick; t != nil && len(runs) > 0 {
		newer := 0
		for newer < len(runs) && runs[newer].EndedAt.After(t.StartedAt) {
			newer++
		}
		runs = slices.Insert(runs, newer, *t)
	}

	runs = slices.Concat(runningOf(e), runs)
	if len(runs) == 0 {
		return baselineWithoutRuns(e)
	}

	b.served = servedUntil(runs)
	i := slices.IndexFunc(runs, func(r backends.Record) bool { return r.Schedule != "" && !IsLeftBehindMark(&r, &e.Remembered) })
	if i >= 0 && i <= maxManualRuns {
		b.useSchedule(&runs[i], b.served)
	}
	b.compare(e, runs)

	return b
}

// compare advances the due time past the ticks that e's runs and pauses excuse, and sets b.missed
// if the remaining tick is overdue.
func (b *baseline) compare(e *core.Entry, runs []backends.Record) {
	for _, r := range slices.Backward(runs) {
		b.excuseTicksOf(runs)

		// A backfill excuses the ticks that passed while it held the key, but not a tick that had
		// been missed earlier.
		if !b.due.After(r.EndedAt) && (!IsBackfill(&r) || b.due.After(r.StartedAt.Add(-time.Minute))) {
			b.excuseUntil(r.EndedAt)
		}
	}
	b.excuseTicksOf(runs)

	for _, s := range e.Ticks {
		// A tick during a pause is neither missed nor owed.
		if s.Fate == core.TickPaused && b.cron != nil && s.Has(b.due) {
			b.excuseUntil(s.Last)
			b.excuseTicksOf(runs)
		}
	}

	if b.due.IsZero() || e.At.Sub(b.due) <= b.slack() {
		return
	}
	if b.twinHasStarted(&e.Remembered, runs) {
		b.due = b.cron.After(b.due)
		b.compare(e, runs)
		return
	}
	b.missed = b.due
}

// twinHasStarted reports whether one of runs is a twin of the due tick.
func (b *baseline) twinHasStarted(m *core.Remembered, runs []backends.Record) bool {
	own := core.ZonedSchedule{Schedule: b.schedule, Zone: b.zone}

	return m.Limited && b.cron != nil && slices.ContainsFunc(runs, func(r backends.Record) bool {
		return !IsMark(&r) && m.Twins(own, b.due, core.ZonedSchedule{Schedule: r.Schedule, Zone: r.Zone}, tickOf(&r))
	})
}

// baselineWithoutRuns returns the baseline of a job that has never started. The job is due at its
// first missed or skipped tick, if there is one.
func baselineWithoutRuns(e *core.Entry) (b baseline) {
	for _, s := range e.Ticks {
		// The store waits before it reports a tick as missed, but not as skipped, so apply the
		// slack here.
		stillBlocked := s.Fate == core.TickSkipped && e.At.Sub(s.First) > b.slack()
		if s.Fate == core.TickMissed || stillBlocked {
			return baseline{schedule: s.Schedule, zone: s.Zone, cron: parsed(s.Schedule, s.Zone), due: s.First, missed: s.First}
		}
	}
	return b
}

// servedUntil returns the time after which the job's next tick is due. This is the latest start
// time, where a backfill counts as having started at its tick. If all runs are backfills, it is
// unknown which ticks have run, so the latest actual start is used.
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

// excuseUntil moves the due time past end, the end of a run or pause, because the lock prevented
// any earlier start.
func (b *baseline) excuseUntil(end time.Time) {
	switch {
	case b.due.IsZero(), b.due.After(end):
	case b.cron != nil:
		b.due = b.cron.After(end)
	case b.every > 0:
		b.due = b.due.Add(end.Sub(b.due).Truncate(b.every) + b.every)
	}
}

// excuseTicksOf advances the due time while that tick already has a run, such as one that ran ahead
// of schedule. It stops at the first tick without a run.
func (b *baseline) excuseTicksOf(runs []backends.Record) {
	hasRun := func(id string) bool {
		return slices.ContainsFunc(runs, func(r backends.Record) bool { return r.RunID == id })
	}

	for b.cron != nil && !b.due.IsZero() && hasRun(b.due.UTC().Format(time.RFC3339)) {
		b.due = b.cron.After(b.due)
	}
}

// useSchedule adopts the schedule of r, and makes the job due at the first tick after last.
func (b *baseline) useSchedule(r *backends.Record, last time.Time) {
	b.schedule, b.zone = r.Schedule, r.Zone

	cron := parsed(r.Schedule, r.Zone)
	if cron == nil {
		return
	}

	if b.every == 0 {
		b.every = intervalAfter(cron, last)
		b.due = last.Add(b.every).Round(time.Minute)
	}

	// Old records have no time zone, so cron may be in this host's zone. Trust cron only if the run
	// id is one of its ticks.
	tick, isTime := schedule.ParseTime(r.RunID)
	if !isTime || !cron.Before(tick).Equal(tick) {
		return
	}

	b.cron = cron
	b.due = cron.After(last)
	// A run that started after the following tick was catching up, so its delay is not typical.
	if r.StartedAt.Before(cron.After(tick)) && !IsMark(r) {
		b.delay = min(max(r.StartedAt.Sub(tick), 0), time.Hour)
	}
}

// intervalAfter returns the time between the first two ticks after t.
func intervalAfter(cron *schedule.Schedule, t time.Time) time.Duration {
	next := cron.After(t)
	return cron.After(next).Sub(next)
}

const minSlack = 2 * time.Minute

// slack returns how long a job may be overdue before it is late.
func (b *baseline) slack() time.Duration {
	return b.delay + min(max(b.every/10, minSlack), time.Hour)
}

// next returns the next tick that pause does not cover and whose twin has not succeeded, or the zero
// time if there is none.
func (b *baseline) next(e *core.Entry, pause *backends.State) time.Time {
	now := e.At
	switch {
	case b.cron == nil, pause != nil && pause.ExpiresAt == nil:
		return time.Time{}
	case pause != nil:
		now = pause.ExpiresAt.Add(-time.Microsecond)
	}

	own, tick := core.ZonedSchedule{Schedule: b.schedule, Zone: b.zone}, schedule.Latest(b.due, b.cron.After(now))
	for _, twin := range e.DoneTwins {
		if other, isTick := schedule.ParseTick(twin.RunID); isTick && e.Remembered.Twins(own, tick, twin.ZonedSchedule, other) {
			return b.cron.After(tick)
		}
	}
	return tick
}

// latest returns the most recent tick, or the zero time if the schedule is unknown.
func (b *baseline) latest(now time.Time) time.Time {
	if b.cron == nil {
		return time.Time{}
	}
	return b.cron.Before(now)
}

// tooLong reports whether a run in progress is slow.
//
// Until three successes have established the usual duration, the limit is derived from the
// schedule. Until then, a job without a schedule has no limit, because it may be a service.
func (b *baseline) tooLong(started, now time.Time) bool {
	took := now.Sub(started)
	switch {
	case took <= max(2*b.longest, NeverSlow):
		return false
	case b.successes >= 3:
		return true
	case b.schedule == "", b.service, took < time.Hour:
		return false
	case b.cron == nil:
		return b.every > 0 && took > 2*b.every
	}

	own := schedule.Latest(started, b.cron.Tick(started)) // the host's clock may be slightly ahead
	return !now.Before(b.cron.After(b.cron.After(own)).Add(-tickSkew))
}

// tickSkew is how long before a tick, by the store's clock, a host may request the lease for it.
const tickSkew = 5 * time.Second

// durations returns the durations of the runs that succeeded without being signalled.
func durations(runs []backends.Record) (all []time.Duration) {
	for _, r := range runs {
		if r.Outcome == backends.Succeeded && r.Signal == "" && !IsMark(&r) {
			all = append(all, r.EndedAt.Sub(r.StartedAt))
		}
	}

	return all
}

// cronDelay is how far from the start of a minute a job started by cron may request its lease.
const cronDelay = 5 * time.Second

// inferInterval returns the interval between starts if at least three quarters of the gaps match
// it, and 0 otherwise. The gap after a failure is ignored, because the next run may be a retry.
//
// Three manual runs can be evenly spaced by chance, so five starts are required, or three that are
// on the minute like cron's.
func inferInterval(runs []backends.Record) time.Duration {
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

// parsed returns the parsed schedule, or nil if expr is invalid. If zone is unknown on this host,
// the host's own zone is used.
func parsed(expr, zone string) *schedule.Schedule {
	cron := schedule.Recorded(expr, zone)
	if cron == nil {
		return schedule.Recorded(expr, "")
	}
	return cron
}
