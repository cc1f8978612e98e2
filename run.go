package main

import (
	"os"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/laterelease"
	"github.com/lockrun/lockrun/internal/cli/messages"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/report/observe"
)

// doRun implements lockrun run, which runs a command while holding a lease.
func doRun(inv *invocation.Invocation) error {
	signals := invocation.Listen() // first, so that no signal is missed during a store request

	if inv.UI.Watched() {
		for _, gap := range supervise.Unprotected() {
			inv.UI.Notice("process supervision is limited on this system: %s", gap.What)
		}
	}

	if inv.Cfg.CatchUp > 0 {
		return catchUp(inv, signals)
	}

	_, e, closeRun := runOnce(inv, signals, nil)
	defer closeRun()

	return invocation.ErrorOf(e)
}

// runOnce performs one complete run. Package run makes all decisions about the lease; runOnce
// supplies the job, a listener that prints messages, and the observers (hooks, pings, metrics and
// traces). It waits for the observers last, so that they can neither change the exit code nor delay
// killing the job. The caller must call closeRun once it no longer needs the stores.
func runOnce(inv *invocation.Invocation, signals *invocation.Signals, series *catchup.Series) (_ *run.Run, _ run.Ending, closeRun func()) {
	inv.RemoveResult()
	span := observe.StartSpan(inv.Cfg, inv.Env)

	r := messages.Attach(inv, inv.NewRun(signals, span.TraceID()))
	job := newCommand(inv, r, signals, span)
	observers := observe.New(inv.Cfg, inv.UI, job.environment)

	r.Series = series
	r.Observer = outcomeObserver{Observers: observers, inv: inv}

	if inv.Cfg.LiveOutput {
		r.LiveOutput = &run.LiveOutput{Output: job.output.SoFar, FinalTimeout: inv.Cfg.HookTimeout}
	}

	e := r.Do(job)
	job.starter.Discard() // kills the idle guard if the job never started
	repeater := laterelease.Repeat(inv, r)

	if e.IsRun() {
		// Ignore the error: an observer that needs the path reports it.
		defaultStore, _ := sqlite.DefaultPath(os.Getenv, os.Geteuid())
		observers.Measured(r.Record(e), measures(r, e), defaultStore)
		observers.Traced(span, r.Record(e))
	}

	observers.Wait(signals.Signals)
	job.output.Flush(signals.Signals, e.CutShort())
	repeater.Await(inv, signals)

	return r, e, func() {
		r.Close()
		job.starter.Close()
	}
}

// outcomeObserver extends the observers with the run's exit code, which the result file and the
// ping need.
type outcomeObserver struct {
	*observe.Observers
	inv *invocation.Invocation
}

func (o outcomeObserver) Outcome(e run.Ending, rec backends.Record, events []run.Event) {
	err := invocation.ErrorOf(e)
	o.inv.WriteResult(rec, exitCode(o.inv.Cfg, err), e.Reason)
	o.Ended(e, defaultCode(err), rec, events)
}

// measures returns the metrics that only this process can measure, for --metrics-file and
// --pushgateway.
func measures(r *run.Run, e run.Ending) metrics.Measures {
	m := metrics.Measures{Acquire: max(r.Asked-r.Request.Waited, 0), ReleaseFailed: e.ReleaseErr != nil, FellBack: r.FellBack()}
	if r.Lease != nil {
		m.RenewFailures = r.Lease.FailedRenewals()
		m.TookOver = r.Lease.Takeover
	}

	return m
}

// finished is the result of one completed run in a --catch-up series.
type finished struct {
	err     error
	record  backends.Record
	message string
}

// catchUp runs the missed or interrupted ticks (scheduled times) and then the current tick. The
// result file describes the run that determines the exit code.
func catchUp(inv *invocation.Invocation, signals *invocation.Signals) error {
	runs := 0

	result := catchup.Run(inv.Cfg.CatchUp, func(series *catchup.Series) (finished, catchup.End) {
		runs++

		r, e, closeRun := runOnce(inv, signals, series)
		defer closeRun()

		end, stopAsked := r.EndOfTurn(e)
		if stopAsked {
			inv.UI.Notice("%q was asked to stop, so the remaining missed ticks are left for the next invocation", inv.Cfg.Key)
		}

		err := invocation.ErrorOf(e)
		tooLateForJob := signals.Requested() && e.Job.Signal == "" && !e.Outcome.Bad()
		// The signal did not affect this job, but it prevents the remaining ticks from running.
		if r.Behind() && tooLateForJob {
			err = invocation.Signalled(signals.Asked())
		}
		return finished{err: err, record: r.Record(e), message: e.Reason}, end
	})

	if runs > 1 {
		inv.WriteResult(result.record, exitCode(inv.Cfg, result.err), result.message)
	}
	return result.err
}
