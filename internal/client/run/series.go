package run

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// With --catch-up, one start is a series of runs. Package catchup has the loop, and this file is a run's part in it.

// take asks for the lease. In a series, that chooses the tick.
func (r *Run) take(ctx context.Context, asking *storeset.Acquisition) error {
	if r.Series == nil {
		return asking.Take(ctx)
	}

	asking.Name = r.Series.Name
	return r.Series.Take(ctx, asking)
}

// Behind reports whether the run makes up for a tick.
func (r *Run) Behind() bool { return r.Series != nil && r.Series.Behind() }

// EndOfTurn returns what the series has to know of an ending, and whether somebody has asked this run to stop.
func (r *Run) EndOfTurn(e Ending) (_ catchup.End, stopAsked bool) {
	stopAsked = r.Series.StopRequested(r.Lease)
	byTerminal := e.CutShort() && e.Outcome == backends.Failed // Ctrl-C goes to the job alone

	return catchup.End{Outcome: e.Outcome, Refusal: e.Refusal, Halt: stopAsked || r.shutdown.Requested() || byTerminal}, stopAsked
}
