package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Usually the run that ended last tells how a job is. A backfill does not: that last week's tick was made up says nothing
// about last night's. This file finds the runs that do. All lists of runs have the newest first.

// tickOf returns the tick of a scheduled run, or the zero time.
func tickOf(r *backends.Record) time.Time {
	if r.Schedule == "" {
		return time.Time{}
	}

	tick, _ := time.Parse(time.RFC3339, r.RunID) // zero with an error
	return tick
}

// IsBackfill reports whether a run has another tick than that of its start. --run-id and --catch-up both make such runs.
func IsBackfill(r *backends.Record) bool {
	tick := tickOf(r)
	if tick.IsZero() {
		return false
	}

	cron := parsed(r.Schedule, r.Zone)
	return cron != nil && cron.Has(tick) && !cron.OnTime(tick, r.StartedAt, r.Waited)
}

// isAhead reports whether a run is a backfill of a tick that had not come yet.
func isAhead(r *backends.Record) bool { return tickOf(r).After(r.StartedAt) && IsBackfill(r) }

// newestTick returns the last run of the newest tick that had come, or nil.
func newestTick(runs []backends.Record) (newest *backends.Record) {
	for i := range runs {
		r := &runs[i]
		if tickOf(r).IsZero() || isAhead(r) {
			continue
		}
		if newest == nil || tickOf(r).After(tickOf(newest)) {
			newest = r
		}
	}

	return newest
}

// inTurn leaves out the backfills, except those of the newest tick.
func inTurn(runs []backends.Record) []backends.Record {
	newest := newestTick(runs)

	return slices.DeleteFunc(slices.Clone(runs), func(r backends.Record) bool {
		ofNewest := newest != nil && r.RunID == newest.RunID
		return !ofNewest && IsBackfill(&r)
	})
}

// failedBackfills returns the backfills that went wrong, and are still news. They are no longer news once their tick has
// been run again, or once the job has been started for a tick that came after them.
func failedBackfills(runs, running []backends.Record) (failed []backends.Record) {
	for i, r := range runs {
		if !r.Outcome.Bad() || !IsBackfill(&r) {
			continue
		}

		repeats := func(later backends.Record) bool { return later.RunID == r.RunID }
		nextStart := func(later backends.Record) bool { return tickOf(&later).After(r.EndedAt) && !isAhead(&later) }

		repeated := slices.ContainsFunc(runs[:i], repeats)
		startedAgain := slices.ContainsFunc(runs[:i], nextStart) || slices.ContainsFunc(running, nextStart)
		if !repeated && !startedAgain {
			failed = append(failed, r)
		}
	}

	return failed
}

// mostFailedBackfills limits what Decisive returns, since each renewal writes those records again.
const mostFailedBackfills = 4

// Decisive returns the few runs that a judgement needs, however many backfills or marks follow them. One may appear twice.
func Decisive(runs []backends.Record) []backends.Record {
	needed := failedBackfills(runs, nil)
	needed = needed[:min(len(needed), mostFailedBackfills)]

	if r := newestTick(runs); r != nil {
		needed = append(needed, *r)
	}
	if i := slices.IndexFunc(runs, func(r backends.Record) bool { return !IsBackfill(&r) }); i >= 0 {
		needed = append(needed, runs[i])
	}
	if i := slices.IndexFunc(runs, func(r backends.Record) bool { return !IsBackfill(&r) && JobRan(&r) }); i >= 0 {
		needed = append(needed, runs[i])
	}

	return needed
}

// runningOf describes the leases of a key as runs that have not ended.
func runningOf(e *backends.Entry) (runs []backends.Record) {
	for _, s := range slices.Backward(e.Running()) {
		runs = append(runs, backends.Record{Schedule: s.Schedule, Zone: s.Zone, RunID: s.RunID, StartedAt: *s.AcquiredAt})
	}

	return runs
}
