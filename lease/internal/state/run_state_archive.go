package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

const (
	// RecentRunStates is the number of run ids that stay in the key's document when the rest are
	// archived.
	RecentRunStates = 8
	// The latest tick of each schedule stays in the key's document, where the rules of this
	// release and the previous one look for it. recentSchedules limits this to the key's most
	// recently used schedules.
	recentSchedules = 4
)

// RunIDsToArchive returns the run ids whose state can be moved from the key's document to the
// archive. A run id is never archived while its job is running.
func (d *Document) RunIDsToArchive() []string {
	ids := d.newestRunIDs()

	lastTick := map[string]string{} // keyed by schedule
	for _, id := range ids {
		expr := d.Runs[id].Schedule
		_, isTick := schedule.ParseTick(id)
		if isTick && (lastTick[expr] != "" || len(lastTick) < recentSchedules) {
			lastTick[expr] = max(lastTick[expr], id)
		}
	}

	return slices.DeleteFunc(ids[min(len(ids), RecentRunStates):], func(id string) bool {
		return d.running(id) || id == lastTick[d.Runs[id].Schedule]
	})
}

// DropArchived removes ids from d.Runs after the caller has copied their state to the archive. The
// parameter old is the version of the document that the caller copied from.
//
// A run id may have run again, and even succeeded, since then. If its state has changed, it stays
// in d.Runs until a later compaction.
func (d *Document) DropArchived(old *Document, ids []string) {
	for _, id := range ids {
		d.Archived = true
		if d.Runs[id] == old.Runs[id] {
			delete(d.Runs, id)
		}
	}
}

// RestoreRunState copies a run id's state from the archive into the document. If the document
// already has a state for that id, a state marked as done wins over an unfinished one. Otherwise
// the newer state wins.
func (d *Document) RestoreRunState(id string, runState RunState) {
	have, known := d.Runs[id]
	better := runState.Rev > have.Rev
	if runState.Done.IsZero() != have.Done.IsZero() {
		better = have.Done.IsZero()
	} else if runState.Done.IsZero() && max(runState.Attempts, have.Attempts) > maxAttemptsInRanges {
		// Compare attempt counts to find the newer state. Revisions are unreliable here, because
		// the archive stores a single revision for all ticks of a day.
		better = runState.Attempts > have.Attempts
	}

	if better || !known {
		d.SetRunState(id, runState)
	}
}

// Schedules lists the schedules of a key's recent runs.
type Schedules []*schedule.Schedule

// LatestEnd is the assumed maximum time from a run's scheduled time to its end. If a run's schedule
// was not stored, lockrun searches this far back from the end of the run to find the scheduled
// time.
const LatestEnd = 25 * time.Hour

// Schedules returns the schedules that occur in d.Runs and in the recent records.
func (d *Document) Schedules() (all Schedules) {
	type named struct{ expr, zone string }

	used := map[named]bool{}
	for _, runState := range d.Runs {
		used[named{expr: runState.Schedule, zone: runState.Zone}] = true
	}
	for _, text := range d.Log.Recent {
		r := ParseRecord(text)
		used[named{expr: r.Schedule, zone: r.Zone}] = true
	}

	for s := range used {
		if s.expr == "" {
			continue
		}
		if parsed, err := schedule.ParseIn(s.expr, s.zone); err == nil {
			all = append(all, parsed)
		}
	}
	return all
}

// Foldable reports whether a run id's state may be archived in the compact format for ticks (see
// ticks.go).
//
// The run id must be a timestamp. If runState has no schedule, that timestamp is ambiguous: the
// user may have chosen it, or it may be a tick whose schedule field was dropped by an older
// version. It is then treated as a tick only if all of these are true:
//
//   - It is a tick of a known schedule.
//   - It ran within LatestEnd of that tick.
//   - It is no longer the current tick.
func (all Schedules) Foldable(id string, runState RunState, at Moment) bool {
	tick, isTick := schedule.ParseTick(id)
	tooManyAttempts := runState.Done.IsZero() && runState.Attempts > maxAttemptsInRanges
	// The tick range encoding cannot represent these states.
	if !isTick || runState.unknown != "" || runState.isDeclared() || tooManyAttempts {
		return false
	}
	if runState.Schedule != "" {
		return true
	}

	has := func(s *schedule.Schedule) bool { return s.Before(tick).Equal(tick) }
	current := func(s *schedule.Schedule) bool { return !s.Before(at.Early).After(tick) && has(s) }
	return runState.At.Sub(tick) < LatestEnd && slices.ContainsFunc(all, has) && !slices.ContainsFunc(all, current)
}
