package state

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
)

// A job's health is judged by the key's document alone, which has only the last few records. A series of backfills would
// push last night's failure out of those, and the job would look healthy. So while backfills are the newest runs, the
// records that decide are pinned in the document. If a release drops them, health is judged by the last records, as there.
// The same applies to a series of marks, or of runs that did not start.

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
		if !sameRecord(needed, r) && !slices.Contains(g.Pinned, line) { // r is still in Recent when the next is added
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

// sameRecord reports whether a and b describe the same run or mark. A mark has no token.
func sameRecord(a, b backends.Record) bool {
	return a.Token == b.Token && (a.Token != 0 || (a.Owner == b.Owner && a.EndedAt.Equal(b.EndedAt)))
}
