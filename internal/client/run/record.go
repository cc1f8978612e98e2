package run

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// SoFar returns the record of a run that has not ended.
func (r *Run) SoFar() backends.Record { return r.record("", "") }

// record returns the run's record without the job's result or end time. StartedAt comes from the
// store's clock if the run has a lease, and from this host's clock otherwise.
func (r *Run) record(outcome backends.Outcome, why string) backends.Record {
	req := &r.Request
	rec := backends.Record{
		Key: req.Key, RunID: req.RunID, Schedule: req.Schedule, Zone: req.Zone, About: req.About,
		Holder: req.Holder, Host: req.Host, PID: req.PID, Owner: req.Owner, TraceID: req.TraceID,
		Outcome: outcome, Reason: why, Waited: req.Waited, StartedAt: time.Now().UTC(),
	}

	if r.Store != nil {
		rec.Backend = r.Store.Name()
	}
	if r.Lease != nil {
		rec.Slot = new(r.Lease.Slot)
		rec.Attempt = r.Lease.Attempt
		rec.StartedAt = r.Lease.AcquiredAt
	}
	if r.Lease != nil && r.Outage == nil { // the fallback's tokens cannot be compared with the backend's
		rec.Token = r.Lease.Token
	}

	return rec
}

// endOf converts an Ending to the form that is stored in the history.
func (r *Run) endOf(e Ending) backends.End {
	job := e.Job
	end := backends.End{
		Outcome: e.Outcome, Reason: r.withOutage(e.Reason),
		ExitCode: job.ExitCode, Tries: job.Tries, Duration: job.Duration, Signal: job.Signal,
		Interrupted: job.Panicked || job.WorkersKilled,
	}
	if e.Outcome == backends.Succeeded {
		return end
	}

	end.Output = job.Output
	if job.KeepsOutput && job.Tries > 0 && job.Output == "" {
		end.Reason = reason.WithNoOutput(end.Reason, outputDestination(job))
	}
	return end
}

// outputDestination describes where the job's output went, or returns "" if that is unknown.
func outputDestination(job Result) string {
	switch {
	case job.OutputFile != "":
		return job.OutputFile
	case job.Redirected:
		return reason.UnnamedFile
	case job.DiskFull:
		return reason.FullDisk
	}
	return ""
}

// Record returns the record of a run that has ended.
func (r *Run) Record(e Ending) backends.Record {
	job := e.Job

	rec := r.record(e.Outcome, e.Reason)
	rec.ExitCode, rec.Tries, rec.Signal = job.ExitCode, job.Tries, job.Signal
	if e.unlocked {
		rec.Outcome = backends.Unlocked
	}

	if r.Lease != nil || job.Tries > 0 {
		end := r.endOf(e)
		rec.Reason, rec.Output, rec.Duration = end.Reason, end.Output, &end.Duration
	}

	now := r.clock()
	started := cmp.Or(job.StartedAt, now)
	if r.Lease == nil {
		rec.StartedAt = rec.StartedAt.Add(started - now)
		rec.EndedAt = rec.StartedAt.Add(job.Duration)
		return rec
	}

	rec.Failures = backends.FailuresAfter(r.Lease.Failures, rec.Outcome)

	// The run ends when its lease is released. If the store has not confirmed a release, estimate
	// the end as the time the lease was granted, plus the job's startup delay, plus the job's
	// duration. The startup delay can be long on a busy host.
	rec.EndedAt = cmp.Or(e.ReleasedAt, rec.StartedAt.Add(started-r.Lease.AskedAt+job.Duration))

	expired := rec.StartedAt.Add(r.Lease.Deadlines().Expiry - r.Lease.AskedAt)
	if rec.Outcome == backends.Lost && !r.Spec.ContinueIfLost && rec.EndedAt.After(expired) {
		rec.EndedAt = expired // the guard killed the job before the expiry, even if a frozen lockrun noticed later
	}

	return rec
}

// FellBack reports whether the job's regular store was unavailable, so that the run holds a lease
// only in the fallback store.
func (r *Run) FellBack() bool {
	return r.Outage != nil && r.Lease != nil && r.Stores.One(storeset.Fallback) != nil
}

// withOutage returns the message `why`, with a note appended if the job ran despite an unavailable
// store. The note states how the job ran (for example, "without a lease") and gives the store's
// error.
func (r *Run) withOutage(why string) string {
	if r.Outage == nil {
		return why
	}

	how := "without a lease"
	switch {
	case r.FellBack():
		how = storeset.FellBackNote + r.Stores.One(storeset.Fallback).Name()
	case r.Lease != nil:
		how = "without the lease of every store"
	}

	return strings.TrimPrefix(fmt.Sprintf("%s; %s, because: %v", why, how, r.Outage), "; ")
}

// writeRecord records a run that has no lease.
func (r *Run) writeRecord(e Ending) {
	ctx, cancel := context.WithTimeout(context.Background(), min(r.Spec.Timeout(), time.Second))
	defer cancel()

	if err := r.Store.Record(ctx, r.Record(e)); err != nil {
		r.Listener.Missed(WriteRecord, err)
	}
}

// copiesRecord reports whether the run's result must also be written to the optional --record
// store, which keeps a copy of the history. That is unnecessary if the run used the same store as
// its fallback, because the result is then already there.
func (r *Run) copiesRecord(e Ending) bool {
	store := r.Stores.One(storeset.Record)
	if store == nil || !e.IsRun() || core.IsDrained(e.Refusal) {
		return false
	}

	askedFallback := r.Lease != nil || r.Outage != nil
	return !askedFallback || !store.Is(storeset.Fallback)
}

// copyRecord writes the run's record to the store that keeps a second copy of the history.
func (r *Run) copyRecord(e Ending) {
	if err := r.shutdown.Hurry(func(ctx context.Context) error { return r.Stores.Copy(ctx, r.Record(e)) }); err != nil {
		r.Listener.Missed(CopyRecord, err)
	}
}
