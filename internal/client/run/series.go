package run

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// With --catch-up, one invocation performs a series of runs, one per tick. This file connects a Run
// to the loop in package catchup.

// take acquires the lease. With --catch-up, r.Series chooses the tick to run.
func (r *Run) take(ctx context.Context, asking *storeset.Acquisition) error {
	if r.Series == nil {
		return asking.Take(ctx)
	}

	asking.Name = r.Series.Name
	return r.Series.Take(ctx, asking)
}

// Behind reports whether the run is catching up on an earlier tick.
func (r *Run) Behind() bool { return r.Series != nil && r.Series.Behind() }

// EndOfTurn summarises this run's result for catchup.Run, which uses it to decide whether to
// continue with the next tick. stopAsked reports whether the run received a stop request.
func (r *Run) EndOfTurn(e Ending) (_ catchup.End, stopAsked bool) {
	stopAsked = r.Series.StopRequested(r.Lease)
	byTerminal := e.CutShort() && e.Outcome == backends.Failed // Ctrl-C signals only the job, not lockrun

	return catchup.End{Outcome: e.Outcome, Refusal: e.Refusal, Halt: stopAsked || r.shutdown.Requested() || byTerminal}, stopAsked
}
