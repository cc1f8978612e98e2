package main

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/proc/supervise"
)

// heartbeat connects lease renewals to the job's supervisor. Each renewal extends the deadline by
// which the job must be dead. The supervisor enforces that deadline independently, so nothing here
// can delay killing the job.
type heartbeat struct {
	deadline supervise.Deadline

	lost     latch // the job must stop because the lease is lost
	unlocked latch // an operator has broken the lease; raised before lost
	stopped  latch // the job must stop because of lockrun stop or --replace
	unleased latch // the job continues without its lease
	noRetry  latch // no more tries: any of the above
}

// latch is a one-way flag that any goroutine can raise. Raising it cancels the context.
type latch struct {
	context.Context
	raise func()
}

func newLatch() latch {
	ctx, cancel := context.WithCancel(context.Background())
	return latch{Context: ctx, raise: cancel}
}

func (l latch) raised() bool { return l.Err() != nil }

func newHeartbeat() *heartbeat {
	return &heartbeat{lost: newLatch(), unlocked: newLatch(), stopped: newLatch(), unleased: newLatch(), noRetry: newLatch()}
}

// Deadlines implements run.Job.
func (h *heartbeat) Deadlines(d holder.Deadlines) { h.deadline.Set(d.Stop, d.Kill) }

// Stop implements run.Job.
func (h *heartbeat) Stop(cause run.Cause, why error) {
	switch cause {
	case run.LeaseLost:
		if errors.As(why, new(*core.BrokenError)) {
			h.unlocked.raise()
		}
		h.lost.raise()
	case run.StopAsked:
		h.stopped.raise()
	case run.NoNewStart:
		h.unleased.raise()
	}

	h.noRetry.raise()
}

// wait waits for the job to end, and stops the job if the lease is lost or a stop is requested.
func (h *heartbeat) wait(tree *supervise.Tree) supervise.Result {
	defer context.AfterFunc(h.stopped, func() { tree.Stop(supervise.CauseStopped) })()
	defer context.AfterFunc(h.lost, func() { tree.Lost(h.unlocked.raised()) })()
	defer context.AfterFunc(h.unleased, tree.Unleased)()

	return tree.Wait()
}

// stopCauses maps the supervisor's reasons for stopping a job to run.Cause. A forwarded signal has
// no entry, because the job is free to ignore it.
var stopCauses = map[supervise.Cause]run.Cause{
	supervise.CauseDeadline: run.LeaseLost,
	supervise.CauseLost:     run.LeaseLost,
	supervise.CauseStopped:  run.StopAsked,
	supervise.CauseTimeout:  run.TimeIsUp,
}
