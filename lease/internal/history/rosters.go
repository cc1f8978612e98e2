package history

import (
	"context"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// readRosters loads each key's roster (its summary of runs per host) into entries, if the report
// needs rosters.
//
// Call it before reading the run records, because r.History may use the roster to select them. A
// concurrent cleanup may move some records into the roster between the two reads.
func (r *reporter) readRosters(ctx context.Context, snapshots []*snapshot, entries []*core.Entry) error {
	if r.Roster == nil || len(snapshots) == 0 {
		return nil
	}

	drains := snapshots[0].Rules.Drains()

	var names []string
	var wanted []int
	for i, s := range snapshots {
		entries[i].Drains = drains

		// A roster lists the hosts that run a scheduled job, so skip the read for a key without a
		// schedule. A key with no runs may still have a schedule, for example if it was paused
		// before its first run.
		mayHaveTicks := len(s.runs) == 0 || s.Scheduled()
		if s.known && mayHaveTicks && r.Roster(entries[i]) {
			names, wanted = append(names, storage.RosterName(s.Key)), append(wanted, i)
		}
	}

	v, err := r.reader.WithCopies(r.copies).Load(ctx, names...)
	if err != nil {
		return err
	}

	for n, i := range wanted {
		entries[i].Roster = snapshots[i].Document.DecodeRoster(v.Items[n].Data)
	}
	return nil
}

// CurrentRoster returns a key's roster (its summary of runs per host) updated with the latest
// records, or nil if the key has no roster. Expired records are counted too, because this is the
// last chance to do so before cleanup deletes them.
func (rs *Reports) CurrentRoster(ctx context.Context, key string) (current *core.Roster, err error) {
	r := rs.begin(core.Selection{Keys: []string{key}, Roster: roster.Always, History: roster.Unsummed}, 0)
	r.expiredToo = true

	err = r.survey(ctx, func(e *core.Entry) error {
		if current = roster.Of(e); current != nil {
			current.Noted, current.Began = schedule.Latest(e.At, e.Began), e.Began
		}
		return nil
	})
	return current, err
}
