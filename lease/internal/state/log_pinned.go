package state

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
)

// A job's health is evaluated from the key's document alone, which holds only the last few records. A series of
// backfills, "lockrun done" commands or runs that did not start could evict last night's failure and make the job
// appear healthy. To prevent this, the records that determine health are copied to Log.Pinned for as long as the newest
// records are of those kinds. If an older version drops the pinned records, health is evaluated from the recent ones,
// as in that version.

// pin updates the pinned records after r was added.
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
		// r itself needs no pin yet, because it will still be in Recent when the next record is added.
		if !sameRecord(needed, r) && !slices.Contains(g.Pinned, line) {
			g.Pinned = append(g.Pinned, line)
		}
	}
}

// PinnedOnly returns the pinned records that are no longer among the recent ones.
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
