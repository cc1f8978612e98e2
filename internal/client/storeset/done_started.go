package storeset

import (
	"context"
	"errors"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/health"
)

// neverStarted reports whether runID has no known attempt. It returns false if the main store does not respond.
//
// entries contains only the last few runs, but the store keeps attempt counts for longer. To detect an older attempt,
// neverStarted checks whether the store would refuse a request that is limited to one attempt.
func (s *Set) neverStarted(ctx context.Context, entries []*backends.Entry, key, runID string) bool {
	isAttempt := func(r backends.Record) bool { return r.RunID == runID && health.JobRan(&r) }
	for _, e := range entries {
		if slices.ContainsFunc(e.Recent, isAttempt) {
			return false
		}
	}

	store, err := s.Main().Open()
	if err != nil {
		return false
	}

	probe := backends.Request{Key: key, RunID: runID, Owner: backends.NewOwner(), Slots: 1, Attempts: 1}
	err = holder.Probe(ctx, store, probe, holder.Options{Timeout: s.Timeout})

	held, isHeld := errors.AsType[*backends.HeldError](err)
	return err == nil || (isHeld && !held.SameRun)
}
