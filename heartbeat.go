package main

import (
	"context"

	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/proc/supervise"
)

// heartbeat connects the renewals of a lease to the supervisor. Each one moves the deadline by which the job must be dead. The
// supervisor enforces that alone, so nothing here can delay a kill.
type heartbeat struct {
	deadline supervise.Deadline

	lost    latch // the job has to stop, because the lease is lost
	stopped latch // somebody has asked it to stop
	over    latch // one of these, or the job may go on without its lease: in any case there is no further try
}

// latch is raised once, by any goroutine.
type latch struct {
	context.Context
	raise func()
}

func newLatch() latch {
	ctx, cancel := context.WithCancel(context.Background())
	return latch{Context: ctx, raise: cancel}
}

func (f latch) raised() bool { return f.Err() != nil }

func newHeartbeat() *heartbeat {
	return &heartbeat{lost: newLatch(), stopped: newLatch(), over: newLatch()}
}

// Deadlines is a part of run.Job.
func (h *heartbeat) Deadlines(d holder.Deadlines) { h.deadline.Set(d.Stop, d.Kill) }

// Stop is a part of run.Job.
func (h *heartbeat) Stop(cause run.Cause, _ error) {
	switch cause {
	case run.LeaseLost:
		h.lost.raise()
	case run.StopAsked:
		h.stopped.raise()
	}

	h.over.raise()
}

// wait waits for the job, and stops it if the lease is lost or somebody asks for that.
func (h *heartbeat) wait(tree *supervise.Tree) supervise.Result {
	defer context.AfterFunc(h.stopped, func() { tree.Stop(supervise.CauseStopped) })()
	defer context.AfterFunc(h.lost, func() { tree.Stop(supervise.CauseLost) })()

	return tree.Wait()
}

// stopCauses translates why the supervisor has stopped a job. It leaves out a forwarded signal, which only asks.
var stopCauses = map[supervise.Cause]run.Cause{
	supervise.CauseDeadline: run.LeaseLost,
	supervise.CauseLost:     run.LeaseLost,
	supervise.CauseStopped:  run.StopAsked,
	supervise.CauseTimeout:  run.TimeIsUp,
}
