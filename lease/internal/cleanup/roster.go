package cleanup

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A key's records show which hosts try to run the job. They are summarised in the key's roster before they are deleted,
// so that a host that has stopped participating can still be reported.

// RosterUpdater adds the newest records of a key to its roster.
type RosterUpdater func(ctx context.Context, key string) error

// saveRoster updates the key's host roster. Callers may ignore an error, because a later call covers the same records.
func (s *sweeper) saveRoster(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.store.Timeouts.Roster)
	defer cancel()

	return s.updateRoster(ctx, s.d.Key)
}

// takeRosterTurn reports whether this host, whose run for tick was refused, should update the roster (the key's summary
// of runs per host). An update reads the refusal records of all hosts, so only one host per tick performs it to avoid
// quadratic cost.
//
// One update per tick misses no refusal, because the default retention keeps two ticks' worth even for the maximum
// number of hosts. With a shorter retention there are few records to read, so every host may update the roster. Losing
// the document that stores the tick of the last update only causes one extra update.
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

// rosterDue reports whether a finished run should update the host roster. With the default retention, one run in 40
// does.
func (s *sweeper) rosterDue(compacts, overdue bool) bool {
	const pagesApart = 4

	switch kept := s.retention.Runs; {
	case kept < state.PageSize+state.MinRecent:
		// So few records are retained that any run may drop one, even without compacting, so update the roster after
		// every run.
		return true
	case kept < backends.DefaultKeep.Runs:
		return compacts
	}
	return overdue || (compacts && s.d.Log.Next%pagesApart == pagesApart-1)
}

// rosterAtRisk reports whether pruning could delete records that have not yet been summarised in the host roster.
func (s *sweeper) rosterAtRisk() bool {
	if s.retention != s.d.Retention(backends.Keep{}) {
		return true
	}
	return s.d.LastUse().Before(s.at.Now.Add(-s.retention.Age / 2))
}

func (s *sweeper) needsRoster(string) bool { return true }
