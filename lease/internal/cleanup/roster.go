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

// takeRosterTurn reports whether this host should update the roster (the key's summary of runs per host) after its run
// for tick was refused. An update reads the refusal records of all hosts, so the cost would be quadratic if every host
// did one. Instead, the hosts race to write tick to a marker document, and only the winner updates the roster. If the
// store loses the marker, the only effect is one extra update.
//
// One update per tick is enough to see every refusal before it is deleted, because the default retention keeps the
// records of two ticks even with the maximum number of hosts. With a shorter retention there are few records to read,
// so every host is allowed to update the roster.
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
		// The history limit is so low that any run may push an old record out of the history, even without a
		// compaction. Update the host roster after every run, so that each record is counted before it is dropped.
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
