package history

import (
	"context"
	"maps"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// readUnresolved adds each key's unresolved runs to entries, if r.withUnresolved is set. A run is
// unresolved if its last permitted attempt was interrupted.
//
// In data of early releases, FinalAttempts can still list a run that was resolved and archived.
// readUnresolved therefore looks up the run ids in that list in the archive too.
func (r *reporter) readUnresolved(ctx context.Context, snapshots []*snapshot, entries []*core.Entry) error {
	if !r.withUnresolved {
		return nil
	}

	if err := r.restoreFinalRunStates(ctx, snapshots); err != nil {
		return err
	}
	for i, s := range snapshots {
		entries[i].Unresolved = s.Unresolved(s.at)
	}
	return nil
}

// restoreFinalRunStates loads archived run states back into each snapshot. It loads only the
// missing states of run ids in FinalAttempts, which have reached the --attempts limit.
func (r *reporter) restoreFinalRunStates(ctx context.Context, snapshots []*snapshot) error {
	type lookup struct {
		*snapshot
		runID string
		keep  backends.Keep
	}

	lookups := map[string][]lookup{} // keyed by document name
	for _, s := range snapshots {
		keep := s.Retention(r.store.Settings)
		for _, a := range s.FinalAttempts {
			if _, known := s.Runs[a.RunID]; known {
				continue
			}
			for _, name := range storage.ArchiveNames(s.Key, a.RunID, keep.DoneAge, s.at) {
				lookups[name] = append(lookups[name], lookup{s, a.RunID, keep})
			}
		}
	}

	v, err := r.reader.Load(ctx, slices.Sorted(maps.Keys(lookups))...)
	if err != nil {
		return err
	}

	for _, item := range v.Items {
		for _, l := range lookups[item.Name] {
			if runState, found := storage.ArchivedRunState(item, l.runID); found && l.Retains(runState, l.keep, l.at) {
				l.RestoreRunState(l.runID, runState)
			}
		}
	}
	return nil
}
