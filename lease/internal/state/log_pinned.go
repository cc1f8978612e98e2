package state

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
)

// Health checks see only the last few records of a key. Records that say nothing about the job's current health
// (backfills of old ticks, "lockrun done" commands and runs that never started) could push out last night's failure and
// make the job look healthy. While the newest records are of those kinds, Log.Pinned therefore keeps copies of the
// records that health checks need.
//
// If an older version of lockrun drops Log.Pinned, health checks fall back to the recent records.

// pin recomputes g.Pinned after r has been added to the log. g.Pinned keeps copies of the records that health checks
// need, in case newer records push them out of g.Recent.
func (g *Log) pin(r backends.Record) {
	if len(g.Pinned) == 0 && health.JobRan(&r) && !health.IsBackfill(&r) {
		return
	}

	var runs []backends.Record
	for _, line := range slices.Backward(g.Recent) {
		runs = append(runs, ParseRecord(line))
	}
	runs = append(runs, g.PinnedOnly()...)
	runs = slices.DeleteFunc(runs, func(r backends.Record) bool { return health.IsUndoneMark(&r) })
	slices.SortStableFunc(runs, backends.NewestFirst)

	g.Pinned = nil
	for _, needed := range health.Decisive(runs) {
		line := EncodeRecord(needed)
		// Do not copy r, the record that was just added. It will still be in g.Recent at the next call, and can be
		// copied to g.Pinned then.
		if !sameRecord(needed, r) && !slices.Contains(g.Pinned, line) {
			g.Pinned = append(g.Pinned, line)
		}
	}
}

// PinnedOnly returns the records that have left g.Recent but are still kept in g.Pinned for health checks.
func (g *Log) PinnedOnly() (all []backends.Record) {
	for _, line := range g.Pinned {
		r := ParseRecord(line)
		identifiable := r.Token != 0 || health.IsMark(&r)
		if identifiable && g.Newest(func(recent backends.Record) bool { return sameRecord(recent, r) }) == nil {
			all = append(all, r)
		}
	}
	return all
}

// sameRecord reports whether a and b describe the same event. Records written by "lockrun done" have no token, so they
// are compared by owner and time.
func sameRecord(a, b backends.Record) bool {
	return a.Token == b.Token && (a.Token != 0 || (a.Owner == b.Owner && a.EndedAt.Equal(b.EndedAt)))
}
