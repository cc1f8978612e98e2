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
func doRun(c *invocation.Invocation) error {
	signals := invocation.Listen() // from now on, so that none is missed while the store is asked

	if c.UI.Watched() {
		for _, gap := range supervise.Unprotected() {
			c.UI.Notice("process supervision is limited on this system: %s", gap.What)
		}
	}

	if c.Cfg.CatchUp > 0 {
		return catchUp(c, signals)
	}

	r, e := runOnce(c, signals, nil)
	defer r.Close()

	return invocation.ErrorOf(e)
}

// runOnce is a run from start to end. Package run decides everything about the lease. It gets a process tree as its job, a
// narrator who prints its messages, and the observers. Those come last, so they can neither change the exit code nor delay a kill.
func runOnce(c *invocation.Invocation, signals *invocation.Signals, series *catchup.Series) (*run.Run, run.Ending) {
	span := observe.StartSpan(c.Cfg, c.Env)

	r := messages.Follow(c, c.NewRun(signals, span.TraceID()))
	job := newCommand(c, r, signals, span)
	observers := observe.New(c.Cfg, c.UI, job.environment)

	r.Series = series
	r.Observer = outcomeObserver{Observers: observers, inv: c}

	if c.Cfg.LiveOutput {
		r.LiveOutput = &run.LiveOutput{Output: job.output.SoFar, FinalTimeout: c.Cfg.HookTimeout}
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
func catchUp(c *invocation.Invocation, signals *invocation.Signals) error {
	runs := 0

	result := catchup.Run(c.Cfg.CatchUp, func(series *catchup.Series) (finished, catchup.End) {
		runs++

		r, e := runOnce(c, signals, series)
		defer r.Close()

		end, stopAsked := r.EndOfTurn(e)
		if stopAsked {
			c.UI.Notice("%q was asked to stop, so the remaining missed ticks are left for the next invocation", c.Cfg.Key)
		}

		err := invocation.ErrorOf(e)
		tooLateForJob := signals.Requested() && e.Job.Signal == "" && !e.Outcome.Bad()
		if r.Behind() && tooLateForJob { // the signal still keeps the later ticks from running
			err = invocation.Signalled(signals.Asked())
		}
		return finished{err: err, record: r.Record(e), message: e.Reason}, end
	})

	if runs > 1 {
		c.WriteResult(result.record, exitCode(c.Cfg, result.err), result.message)
	}
	return result.err
}
