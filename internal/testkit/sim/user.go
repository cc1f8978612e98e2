package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	product "github.com/lockrun/lockrun/internal/client/run"
)

// user connects a simulated run to package run by acting as its job, listener and observer. The
// real code calls user from its own goroutines, so user accesses the world only through post and
// sync.
type user struct {
	product.Silent

	r        *run
	run      *product.Run
	shutdown product.ContextShutdown
}

// fired is an event that was delivered to a hook.
type fired struct {
	event product.Event
	at    time.Duration
	token int64  // the fencing token, if the event precedes the run's outcome
	crash string // the holder whose crash the run discovered, or "" for the run's own event
}

func (u *user) Check() error { return nil }
func (u *user) Expect()      {}
func (u *user) Prepare()     { u.r.guard.armed.Store(true) }

func (u *user) Deadlines(d holder.Deadlines) {
	u.r.post("deadlines", func() { u.r.job.setDeadlines(d) })
}

func (u *user) Stop(cause product.Cause, why error) {
	r := u.r

	switch {
	case cause == product.LeaseLost:
		r.post("lost", func() {
			r.loss, r.lossAt = why, now()
			r.job.stop(backends.Lost)
		})
	case cause == product.StopAsked:
		r.post("stop", func() { r.handleStop(why.Error()) })
	}
}

func (r *run) handleStop(reason string) {
	if r.job.running() {
		r.stopReason, r.stoppedAt = reason, now()
		r.w.log(r.name, "is asked to stop: %s", reason)
	}

	r.job.stop(backends.Stopped)
}

func (u *user) Work(started func(), ended func(product.Result)) {
	if u.r.mishap.AtJob {
		u.r.sync(u.r.harm)
	}
	u.r.sync(u.r.job.begin)
	started()
	<-u.r.job.ended

	var result product.Result
	u.r.sync(func() { result = u.r.job.result() })

	if result.Signal != "" {
		u.shutdown.TellJob()
	}
	ended(result)
}

// playScript simulates lockrun acquire --while-pid, the script and lockrun release. A script that
// has lost its lease does not release it.
func (u *user) playScript() {
	if err := u.run.Ask(u); err != nil {
		u.run.Refused(err)
		return
	}

	lease := u.run.Lease
	defer lease.Keep(holder.Listener{
		Deadlines: u.Deadlines,
		State: func(s holder.State, cause error) {
			if s == holder.Lost {
				u.Stop(product.LeaseLost, cause)
			}
		},
	})()

	u.Work(func() {}, func(result product.Result) {
		e := product.Ending{Outcome: backends.Lost, Exit: product.Lost, Job: result}
		if lease.StopRenewing() != holder.Lost && result.Cause == product.NotStopped && result.Tries > 0 {
			e = u.releaseScript(result)
		}

		u.Ended(e)
	})
}

func (u *user) releaseScript(result product.Result) product.Ending {
	e := product.Ending{Outcome: backends.Succeeded, Job: result}
	if result.Failed {
		e.Outcome = backends.Failed
	}

	end := backends.End{Outcome: e.Outcome, ExitCode: result.ExitCode, Signal: result.Signal}
	_, e.ReleaseErr = u.run.ReleaseScript(u.run.Store, u.run.Lease.Token, end)

	switch product.ExitOf(e.ReleaseErr) {
	case product.JobsOwn:
		e.ReleasedAt = time.Now()
	case product.Lost:
		e.Outcome, e.Exit = backends.Lost, product.Lost
	}
	return e
}

func (u *user) FollowsWait() bool { return true }

func (u *user) Waiting(*backends.HeldError) {
	u.r.post("waits", func() { u.r.waitingAt = min(u.r.waitingAt, now()) })
}

func (u *user) StoreDown(error) {
	u.r.post("waits for the store", func() { u.r.storeDownAt = now() })
}

func (u *user) Granted() {
	r, lease := u.r, u.run.Lease

	r.sync(func() {
		r.RunID, r.outage = u.run.Request.RunID, u.run.Outage != nil

		if lease == nil {
			r.askedAt, r.grantedAt = now(), now()
			r.w.log(r.name, "runs without a lock")
			return
		}

		r.grant, r.askedAt, r.grantedAt = lease.Grant, lease.AskedAt, now()
		r.additionalGrants = lease.Additional()
		if earlier := lease.Interrupted(); earlier != nil {
			r.warnedOf = earlier.Holder
		}
		r.job.grace = lease.Timing.Grace
		r.w.log(r.name, "has token %d, slot %d, attempt %d of %q", r.grant.Token, r.grant.Slot, r.grant.Attempt, r.RunID)
	})
}

func (u *user) Ended(e product.Ending) {
	r := u.r

	// The checker needs the run id even if the run was killed while acquiring, because the run may
	// have held a lease.
	name := u.run.Request.RunID
	r.post("asked", func() { r.RunID = name })

	r.sync(func() {
		r.outage = u.run.Outage != nil
		r.outcome, r.exit, r.exitCode = outcomeOf(e), e.Exit, e.Job.ExitCode
		if e.KilledBy != 0 {
			r.exitCode = new(128 + e.KilledBy)
		}

		if e.Refusal != nil {
			r.refusal, r.refusedAt = e.Refusal, now()
			r.w.log(r.name, "ends as %s", r.outcome)
			return
		}

		if e.Job.Tries == 0 {
			r.job.neverBegins()
		}
		if !e.ReleasedAt.IsZero() {
			r.releasedAt = now()
		}
		r.w.log(r.name, "ends as %s; released: %t", r.outcome, r.released())
	})
}

// Wants returns true only if the plan enables hooks, because the recovered event costs extra
// requests.
func (u *user) Wants(product.Event) bool { return u.r.Hooks }

func (u *user) Event(event product.Event, rec backends.Record) {
	u.fire(fired{event: event, token: rec.Token})
}

func (u *user) Crash(crash backends.Record) {
	u.notePauseAlert(crash)
	if onlyPause := u.r.Key == slottedKey && crash.Outcome == backends.Skipped; !onlyPause {
		u.fire(fired{event: product.EventProblem, crash: crash.Holder})
	}
}

func (u *user) Outcome(_ product.Ending, rec backends.Record, events []product.Event) {
	if strings.Contains(rec.Reason, "duplicate") {
		u.r.post("duplicate", func() { u.r.duplicate = true })
	}

	if slices.Contains(events, product.EventProblem) {
		u.notePauseAlert(rec)
	}
	for _, event := range events {
		u.fire(fired{event: event})
	}
}

func (u *user) fire(f fired) {
	r := u.r

	// Simultaneous events are ordered by label, and this label must sort before "exit".
	r.post("event "+string(f.event)+f.crash, func() {
		f.at = now()
		r.events = append(r.events, f)
	})
}
