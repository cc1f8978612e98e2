package storeset

import (
	"context"
	"errors"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

// neverStarted reports whether runID has no known attempt. It returns false if the main store does
// not respond.
//
// An old attempt may be missing from entries, which holds only the last few runs. The store keeps
// attempt counts for longer, so neverStarted also probes it with a request that allows only one
// attempt. The store refuses that request if runID has been attempted before.
func (s *Set) neverStarted(ctx context.Context, entries []*core.Entry, key, runID string) bool {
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
