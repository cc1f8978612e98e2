package state

import (
	"cmp"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// PreviousRun returns the latest other run that started its job with the same schedule and time
// zone as r, or nil. That run may still hold its lease.
//
// Runs are ordered by fencing token, because a slow or crashed run can be recorded after newer runs.
func (d *Document) PreviousRun(r backends.Request) *backends.Record {
	if r.Schedule == "" {
		return nil
	}

	var runs []backends.Record
	for _, line := range d.Log.Recent {
		if run := ParseRecord(line); run.Token > 0 && run.Outcome.Started() {
			runs = append(runs, run)
		}
	}

	// With --slots, a crashed run can keep its slot indefinitely. Ignore a slot that predates the
	// recent records, because the records of its successors may have been archived.
	var oldest int64
	if len(runs) > 0 {
		oldest = runs[0].Token
	}
	for _, l := range d.Slots {
		if !l.Released && !l.Provisional && l.Token > oldest {
			runs = append(runs, l.Record(d.Key))
		}
	}

	slices.SortFunc(runs, func(a, b backends.Record) int { return cmp.Compare(b.Token, a.Token) })
	for _, run := range runs {
		// Version 0.2.0 stores no zone, and SameTicks would take that for UTC.
		if run.Owner != r.Owner && run.Zone != "" && schedule.SameTicks(run.Schedule, run.Zone, r.Schedule, r.Zone) {
			return &run
		}
	}
	return nil
}
