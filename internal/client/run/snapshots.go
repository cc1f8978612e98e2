package run

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core/snapshot"
)

// LiveOutput makes a run save snapshots of its job's latest output to the store while the job is
// running.
type LiveOutput struct {
	Output       func() string // returns the end of the output so far; called concurrently with Job.Work
	FinalTimeout time.Duration // the timeout for saving the last snapshot and cleaning up when the run ends
}

// startSnapshots starts saving snapshots of the job's output. It does nothing without a lease from
// the main store, because snapshots are stored under that lease's token.
func (r *Run) startSnapshots() {
	if r.LiveOutput == nil || r.Lease == nil || r.Outage != nil {
		return
	}

	main := r.Stores.Main()
	store, err := main.Open()
	if err != nil {
		r.Listener.Missed(SaveSnapshot, err)
		return
	}

	rec := r.SoFar()
	r.snapshots = &snapshot.Writer{
		Store: store, KeepsOldVersions: main.KeepsOldVersions, Lease: r.Lease,
		Run: snapshot.Snapshot{Key: rec.Key, Token: rec.Token, Holder: rec.Holder, Host: rec.Host, RunID: rec.RunID, StartedAt: rec.StartedAt},

		Age:     func() time.Duration { return r.clock() - r.Lease.AskedAt },
		Output:  r.LiveOutput.Output,
		OnError: func(err error) { r.Listener.Missed(SaveSnapshot, err) },
	}
	r.snapshots.Start()
}

func (r *Run) stopSnapshots() {
	if r.snapshots != nil {
		r.snapshots.Stop()
	}
}

// finishSnapshots saves a final snapshot of the job's output if the job succeeded, and deletes
// obsolete snapshots. It is the last step of a run, so that it delays neither the next lease holder
// nor the hooks. It does nothing if the store failed to confirm the release of the lease.
func (r *Run) finishSnapshots(e Ending) {
	if r.snapshots == nil || e.ReleasedAt.IsZero() {
		return
	}

	err := r.shutdown.Hurry(func(ctx context.Context) error {
		_, err := holder.Call(ctx, r.LiveOutput.FinalTimeout, func(ctx context.Context) (struct{}, error) {
			return struct{}{}, r.snapshots.Finish(ctx, e.Outcome == backends.Succeeded, e.Job.Output)
		})
		return err
	})
	if err != nil {
		r.unanswered = true // closing the store could hang as well
		r.Listener.Missed(SaveSnapshot, err)
	}
}
