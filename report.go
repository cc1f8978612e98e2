package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/observe"
	"github.com/lockrun/lockrun/internal/supervise"
)

// logUnprotected says what this system or build cannot protect.
func (r *runner) logUnprotected() {
	if r.ui.Watched() {
		for _, gap := range supervise.Unprotected() {
			r.ui.Notice("not protected here: %s", gap.What)
		}
	}
}

// logState is called by the heartbeat, so it must not block.
func (r *runner) logState(s leaseState, cause error) {
	switch {
	case s == stateDoubtful:
		r.ui.Info("a renewal failed, trying again: %v", cause)
	case s == stateHeld:
		r.ui.Info("renewals work again")
	case s == stateLost && r.cfg.OnLost == "continue":
		r.ui.Warn("the lease is lost, but the command goes on: %v", cause)
		r.observers.Lost(cause)
	case s == stateLost:
		r.ui.Info("stopping the command, because the lease is lost: %v", cause)
	}
}

// report passes the end of the run to the result file, the --record store, hooks and pings.
func (r *runner) report(e ending) {
	rec := r.finalRecord(e)
	r.writeResult(rec, e.exitCode(r.cfg), e.Reason)
	if r.cfg.Record != nil && !e.unrecorded {
		r.copyRecord(rec)
	}
	r.observers.Ended(rec, pingPath(e), r.signals)
}

func (c *call) writeResult(rec backends.Record, code int, message string) {
	if c.cfg.ResultFile == "" {
		return
	}
	if err := observe.WriteResult(c.cfg.ResultFile, rec, code, message); err != nil {
		c.ui.Warn("cannot write the result file: %v", err)
	}
}

// copyRecord writes rec to the --record store.
func (r *runner) copyRecord(rec backends.Record) {
	if r.outage != nil && r.cfg.Fallback != nil && r.cfg.Record.Same(*r.cfg.Fallback) {
		return // it has the record already
	}
	err := r.untilAnswered(r.cfg.BackendTimeout, func(ctx context.Context) error {
		b, err := openStore(r.cfg, *r.cfg.Record)
		if err != nil {
			return err
		}
		defer b.Close()
		return b.Record(ctx, rec)
	})
	if err != nil {
		r.ui.Warn("cannot copy the run to the --record store: %v (key %q)", err, rec.Key)
	}
}

// writeRecord records a run that no release has recorded.
func (r *runner) writeRecord(rec backends.Record) {
	ctx, cancel := context.WithTimeout(context.Background(), min(r.cfg.BackendTimeout, time.Second))
	defer cancel()
	if err := r.store.Record(ctx, rec); err != nil {
		r.ui.Info("cannot write the run record: %v", err)
	}
}

// pingPath translates an ending to the Healthchecks protocol. --exit-code does not change it.
func pingPath(e ending) string {
	switch {
	case e.Outcome == backends.Succeeded:
		return ""
	case e.Outcome == backends.Skipped, e.Outcome == backends.Done, e.code == codeSkipped:
		return "/log"
	case e.Outcome == backends.Lost, e.Outcome == backends.Unavailable:
		return "/fail"
	case e.code == 0:
		return "/" + strconv.Itoa(*e.ExitCode)
	}
	return "/" + strconv.Itoa(e.code)
}

// record returns the record of a run that has not ended. Its time is the store's if there is a lease, and this host's otherwise.
func (r *runner) record(outcome backends.Outcome, reason string) backends.Record {
	rec := backends.Record{
		Key: r.req.Key, RunID: r.req.RunID, Schedule: r.req.Schedule, Holder: r.req.Holder, Host: r.req.Host, PID: r.req.PID,
		Outcome: outcome, Reason: reason, Waited: r.req.Waited, StartedAt: time.Now().UTC(),
	}
	if r.store != nil {
		rec.Backend = r.store.Name()
	}
	if r.lease != nil {
		g := r.lease.Grant()
		rec.Token, rec.Slot, rec.Attempt, rec.StartedAt = g.Token, &g.Slot, g.Attempt, g.AcquiredAt
	} else if r.started != 0 {
		rec.StartedAt = rec.StartedAt.Add(r.started - boottime.Now())
	}
	if r.outage != nil {
		rec.Token = 0 // the job got none either
	}
	return rec
}

// finalRecord returns the record of a run that has ended.
func (r *runner) finalRecord(e ending) backends.Record {
	rec := r.record(e.Outcome, e.Reason)
	rec.ExitCode, rec.Tries, rec.EndedAt = e.ExitCode, e.Tries, rec.StartedAt.Add(e.Duration)
	if e.unlocked {
		rec.Outcome = backends.Unlocked
	}
	if r.lease != nil || e.Tries > 0 {
		rec.Reason, rec.Duration, rec.Output = r.withOutage(e.Reason), &e.Duration, r.keptOutput(e.Outcome)
	}
	if r.lease == nil {
		return rec
	}
	// On a busy host, the command starts long after the grant.
	rec.EndedAt = cmp.Or(e.releasedAt, rec.EndedAt.Add(cmp.Or(r.started, boottime.Now())-r.lease.askedAt))
	_, _, until := r.lease.deadlines()
	expired := rec.StartedAt.Add(until - r.lease.askedAt)
	if rec.Outcome == backends.Lost && r.cfg.OnLost != "continue" && rec.EndedAt.After(expired) {
		rec.EndedAt = expired // the guard killed the job in time, but a frozen lockrun learns it later
	}
	return rec
}

// withOutage adds to a reason why the run did not have the backend's lease.
func (r *runner) withOutage(reason string) string {
	if r.outage == nil {
		return reason
	}
	how := "without a lease"
	if r.lease != nil {
		how = "under the lease of the fallback " + r.store.Name()
	}
	return strings.TrimPrefix(fmt.Sprintf("%s; %s, because: %v", reason, how, r.outage), "; ")
}

func (r *runner) keptOutput(outcome backends.Outcome) string {
	if outcome == backends.Succeeded {
		return ""
	}
	return r.output.String()
}
