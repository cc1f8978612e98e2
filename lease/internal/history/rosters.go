package history

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/roster"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// readRosters loads the host roster of each entry, if requested. It must be called before the records are read, because
// cleanup may concurrently summarise records in the roster and delete them.
func (r *reporter) readRosters(ctx context.Context, snapshots []*snapshot, entries []*backends.Entry) error {
	if r.Roster == nil || len(snapshots) == 0 {
		return nil
	}

	drains := snapshots[0].Rules.Drains()

	var names []string
	var wanted []int
	for i, s := range snapshots {
		entries[i].Drains = drains

		// A key without runs may still be scheduled, because it may have been paused since it was created.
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

// CurrentRoster returns a key's up-to-date host roster, or nil if it has none. Expired records are included, because
// they are about to be deleted.
func (h *Reports) CurrentRoster(ctx context.Context, key string) (current *backends.Roster, err error) {
	r := h.begin(backends.Selection{Keys: []string{key}, Roster: roster.Always, History: roster.Unsummed}, 0)
	r.expiredToo = true

	err = r.survey(ctx, func(e *backends.Entry) error {
		if current = roster.Of(e); current != nil {
			current.Noted, current.Began = schedule.Latest(e.At, e.Began), e.Began
		}
		return nil
	})
	return current, err
}
