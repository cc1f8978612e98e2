package cleanup

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A key's roster is a summary of which hosts have tried to run its job. Run records are added to
// the roster before cleanup deletes them, so that reports can still show a host that stopped
// running the job long ago.

// RosterUpdater updates a key's roster (its summary of runs per host) with the newest run records.
type RosterUpdater func(ctx context.Context, key string) error

// saveRoster updates the key's roster (its summary of runs per host). Callers may ignore an error,
// because the next update includes the records that this one missed.
func (s *sweeper) saveRoster(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.store.Timeouts.Roster)
	defer cancel()

	return s.updateRoster(ctx, s.d.Key)
}

// takeRosterTurn reports whether this host should update the key's roster, its summary of runs per
// host. An update reads the records of all hosts, so the cost would be quadratic if every refused
// host made one.
//
// The update is therefore made only by the first host to write tick to a marker document. If the
// store loses the marker, the only effect is an extra update. One update per tick misses no
// records, because the default retention keeps two ticks' worth of refusals even with the maximum
// number of hosts.
//
// With a shorter retention, records could be deleted between updates, so the result is always true.
// That is cheap, because there are few records to read.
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

// rosterDue reports whether the run that has just finished should update the roster, the key's
// summary of runs per host. With the default retention, one run in 40 does so. `compacts` means
// that the key's document is due for compaction, and `overdue` that a full cleanup is overdue.
func (s *sweeper) rosterDue(compacts, overdue bool) bool {
	const pagesApart = 4

	switch kept := s.retention.Runs; {
	case kept < state.PageSize+state.MinRecent:
		// With such a short history, any run may delete an old record. Update the roster after
		// every run, so that no record is deleted before it has been counted.
		return true
	case kept < backends.DefaultKeep.Runs:
		return compacts
	}
	return overdue || (compacts && s.d.Log.Next%pagesApart == pagesApart-1)
}

// rosterAtRisk reports whether pruning could delete run records before they have been counted in
// the key's roster (its summary of runs per host).
func (s *sweeper) rosterAtRisk() bool {
	if s.retention != s.d.Retention(backends.Keep{}) {
		return true
	}
	return s.d.LastUse().Before(s.at.Now.Add(-s.retention.Age / 2))
}

func (s *sweeper) needsRoster(string) bool { return true }
