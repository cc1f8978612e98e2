package main

import (
	"os"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/messages"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/report/observe"
)

// doRun runs a command under a lease.
func doRun(inv *invocation.Invocation) error {
	signals := invocation.Listen() // from now on, so that none is missed while the store is asked

	if inv.UI.Watched() {
		for _, gap := range supervise.Unprotected() {
			inv.UI.Notice("process supervision is limited on this system: %s", gap.What)
		}
	}

	if inv.Cfg.CatchUp > 0 {
		return catchUp(inv, signals)
	}

	r, e := runOnce(inv, signals, nil)
	defer r.Close()

	return invocation.ErrorOf(e)
}

// runOnce is a run from start to end. Package run decides everything about the lease. It gets a process tree as its job, a
// narrator who prints its messages, and the observers. Those come last, so they can neither change the exit code nor delay a kill.
func runOnce(inv *invocation.Invocation, signals *invocation.Signals, series *catchup.Series) (*run.Run, run.Ending) {
	span := observe.StartSpan(inv.Cfg, inv.Env)

	r := messages.Follow(inv, inv.NewRun(signals, span.TraceID()))
	job := newCommand(inv, r, signals, span)
	observers := observe.New(inv.Cfg, inv.UI, job.environment)

	r.Series = series
	r.Observer = outcomeObserver{Observers: observers, inv: inv}

	if inv.Cfg.LiveOutput {
		r.LiveOutput = &run.LiveOutput{Output: job.output.SoFar, FinalTimeout: inv.Cfg.HookTimeout}
	}

	e := r.Do(job)
	job.starter.Discard() // the guard of a job that has not started

	if e.IsRun() {
		defaultStore, _ := sqlite.DefaultPath(os.Getenv, os.Geteuid()) // the observers say so if they miss it
		observers.Measured(r.Record(e), measures(r, e), defaultStore)
		observers.Traced(span, r.Record(e))
	}

	observers.Wait(signals.Signals)
	job.output.Flush(signals.Signals, e.CutShort())
	return r, e
}

// outcomeObserver adds the exit code to a run's end, for the result file and the ping.
type outcomeObserver struct {
	*observe.Observers
	inv *invocation.Invocation
}

func (o outcomeObserver) Outcome(e run.Ending, rec backends.Record, events []run.Event) {
	err := invocation.ErrorOf(e)
	o.inv.WriteResult(rec, exitCode(o.inv.Cfg, err), e.Reason)
	o.Ended(e, usualCode(err), rec, events)
}

// measures returns what only this process knows about the run, for --metrics-file and --pushgateway.
func measures(r *run.Run, e run.Ending) metrics.Measures {
	m := metrics.Measures{Acquire: max(r.Asked-r.Request.Waited, 0), ReleaseFailed: e.ReleaseErr != nil, FellBack: r.FellBack()}
	if r.Lease != nil {
		m.RenewFailures = r.Lease.FailedRenewals()
		m.TookOver = r.Lease.Takeover
	}

	return m
}

// finished is a run that is over and was reported.
type finished struct {
	err     error
	record  backends.Record
	message string
}

// catchUp runs the owed ticks and the current one. The result file describes the run that gives the exit code.
func catchUp(inv *invocation.Invocation, signals *invocation.Signals) error {
	runs := 0

	result := catchup.Run(inv.Cfg.CatchUp, func(series *catchup.Series) (finished, catchup.End) {
		runs++

		r, e := runOnce(inv, signals, series)
		defer r.Close()

		end, stopAsked := r.EndOfTurn(e)
		if stopAsked {
			inv.UI.Notice("%q was asked to stop, so the remaining missed ticks are left for the next invocation", inv.Cfg.Key)
		}

		err := invocation.ErrorOf(e)
		tooLateForJob := signals.Requested() && e.Job.Signal == "" && !e.Outcome.Bad()
		if r.Behind() && tooLateForJob { // the signal still keeps the later ticks from running
			err = invocation.Signalled(signals.Asked())
		}
		return finished{err: err, record: r.Record(e), message: e.Reason}, end
	})

	if runs > 1 {
		inv.WriteResult(result.record, exitCode(inv.Cfg, result.err), result.message)
	}
	return result.err
}
