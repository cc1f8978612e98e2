package lease

import (
	"context"
	"encoding/json"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/lease/internal/history"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// rosters maintains each scheduled job's roster, a summary of its runs per host. Records are added
// to the roster before cleanup deletes them. With the default retention, the roster is updated only
// occasionally.
type rosters struct {
	client  *storage.Client
	history *history.Reports
}

// updateRoster brings the key's summary of runs per host up to date. r.change adds the newest
// records itself, so the callback has nothing to do.
func (r rosters) updateRoster(ctx context.Context, key string) error {
	return r.change(ctx, key, func(*core.Roster) error { return nil })
}

// Retire implements core.Backend.
func (r rosters) Retire(ctx context.Context, key, holder string) error {
	found := false
	err := r.change(ctx, key, func(current *core.Roster) error {
		found = roster.Retire(current, holder, current.Noted)
		if !found {
			return backends.ErrNotHeld
		}
		return nil
	})

	if err == nil && !found {
		return backends.ErrNotHeld
	}
	return r.client.Explain("retire a host", err)
}

// change updates a key's roster from recent records, applies edit and writes the result. It does
// nothing for an unscheduled key.
func (r rosters) change(ctx context.Context, key string, edit func(*core.Roster) error) error {
	current, err := r.history.CurrentRoster(ctx, key)
	if err != nil || current == nil {
		return err
	}
	if err := edit(current); err != nil {
		return err
	}

	return r.client.Edit(ctx, storage.RosterName(key), func(it backends.Item) ([]byte, error) {
		var stored core.Roster
		if json.Unmarshal(it.Data, &stored) != nil || stored.Noted.Before(current.Began) {
			return state.Marshal(current), nil
		}
		return state.Marshal(roster.Merge(current, &stored)), nil // merge, because another host may have updated the roster
	})
}
