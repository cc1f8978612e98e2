package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A job's health normally depends on the run that ended last. A backfill is the exception, because
// running last week's tick does not show whether last night's tick succeeded. This file selects the
// runs that determine health. All lists of runs are sorted newest first.

// tickOf returns the tick of a scheduled run, or the zero time.
func tickOf(r *backends.Record) time.Time {
	if r.Schedule == "" {
		return time.Time{}
	}

	tick, _ := schedule.ParseTime(r.RunID)
	return tick
}

// IsBackfill reports whether r ran for a tick other than the one that was current when it started.
// Both --run-id and --catch-up can create such runs.
func IsBackfill(r *backends.Record) bool {
	tick := tickOf(r)
	if tick.IsZero() {
		return false
	}

	cron := parsed(r.Schedule, r.Zone)
	return cron != nil && cron.Has(tick) && !cron.OnTime(tick, r.StartedAt, r.Waited)
}

// isAhead reports whether r is a backfill that started before its tick.
func isAhead(r *backends.Record) bool { return tickOf(r).After(r.StartedAt) && IsBackfill(r) }

// newestTick returns the latest run of the newest tick, or nil. It ignores backfills that started
// before their tick.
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

// withoutOldBackfills removes the backfills from a copy of runs, except for those of the newest
// tick.
func withoutOldBackfills(runs []backends.Record) []backends.Record {
	newest := newestTick(runs)

	return slices.DeleteFunc(slices.Clone(runs), func(r backends.Record) bool {
		ofNewest := newest != nil && r.RunID == newest.RunID
		return !ofNewest && IsBackfill(&r)
	})
}

// failedBackfills returns the failed backfills that still affect the job's health. A failure no
// longer counts once the same tick has been rerun, or once the job has started for a tick later
// than the end of the backfill.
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

// maxFailedBackfills limits the result of Decisive, because those records are kept in the key's
// document, which every renewal rewrites.
const maxFailedBackfills = 4

// Decisive returns the few runs that [Evaluate] still needs after any number of later backfills or
// manual done-marks. The result may contain duplicates.
func Decisive(runs []backends.Record) []backends.Record {
	needed := failedBackfills(runs, nil)
	needed = needed[:min(len(needed), maxFailedBackfills)]

	if r := OpenDuplicate(runs); r != nil {
		needed = append(needed, *r)
		if completion := resolution(r, runs); completion != nil {
			needed = append(needed, *completion)
		}
	}
	if r := unresolvedDuplicate(runs); r != nil {
		needed = append(needed, *r)
	}
	if r := newestTick(runs); r != nil {
		needed = append(needed, *r)
	}
	if i := slices.IndexFunc(runs, func(r backends.Record) bool { return !IsBackfill(&r) }); i >= 0 {
		needed = append(needed, runs[i])
	}
	if i := slices.IndexFunc(runs, func(r backends.Record) bool { return !IsBackfill(&r) && JobRan(&r) }); i >= 0 {
		needed = append(needed, runs[i])
	}
	for _, r := range needed { // a failure that is dated in the future outlasts its mark
		if i := slices.IndexFunc(runs, marks(&r)); i >= 0 && r.Outcome.Bad() && InFuture(r.EndedAt, runs[i].EndedAt) {
			needed = append(needed, runs[i])
		}
	}

	return needed
}

// runningOf converts the key's active leases to records of unfinished runs.
func runningOf(e *core.Entry) (runs []backends.Record) {
	for _, s := range slices.Backward(e.Running()) {
		runs = append(runs, backends.Record{Schedule: s.Schedule, Zone: s.Zone, RunID: s.RunID, StartedAt: *s.AcquiredAt,
			Token: s.Token, Holder: s.Holder})
	}

	return runs
}
