package cleanup

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Records say which hosts ask for a job. They are summed up in its roster before they are cleaned away, or a host that has
// gone silent would vanish with them.

// RosterUpdater adds the newest records of a key to its roster.
type RosterUpdater func(ctx context.Context, key string) error

// saveRoster may fail, since a later call covers the same records.
func (s *sweeper) saveRoster(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.store.Timeouts.Roster)
	defer cancel()

	return s.updateRoster(ctx, s.d.Key)
}

// takeRosterTurn reports whether a host that was refused at this tick should save the roster. That reads the refusals of
// all hosts. So only one host does it at each tick, or the cost of a tick would grow with the square of the fleet.
//
// The usual retention keeps the refusals of two ticks of the largest roster, so none is removed between two turns. A shorter
// one may not, but it also leaves few to read. If the turn's document is lost, one more host saves the roster.
func (s *sweeper) takeRosterTurn(ctx context.Context, tick string) bool {
	if s.retention.Runs < backends.DefaultKeep.Runs {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, s.store.Timeouts.Refusal)
	defer cancel()

	v, err := s.store.Load(ctx, storage.RosterTurnName(s.d.Key))
	if err != nil || string(v.Items[0].Data) == tick {
		return false
	}
	return s.store.Replace(ctx, v.Items[0], []byte(tick)) == nil
}

// rosterDue reports whether a run that has ended should save the roster. Usually one in forty does.
func (s *sweeper) rosterDue(compacts, overdue bool) bool {
	const pagesApart = 4

	switch kept := s.retention.Runs; {
	case kept < state.PageSize+state.MinRecent: // records leave the key's document without a compaction
		return true
	case kept < backends.DefaultKeep.Runs:
		return compacts
	}
	return overdue || (compacts && s.d.Log.Next%pagesApart == pagesApart-1)
}

// rosterAtRisk reports whether prune may remove records that no run has summed up.
func (s *sweeper) rosterAtRisk() bool {
	if s.retention != s.d.Retention(backends.Keep{}) {
		return true
	}
	return s.d.LastUse().Before(s.at.Now.Add(-s.retention.Age / 2))
}

func (s *sweeper) needsRoster(string) bool { return true }
