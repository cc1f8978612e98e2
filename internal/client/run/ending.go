package run

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// Ending is how a run has ended.
type Ending struct {
	Outcome backends.Outcome
	Reason  string // for people; "" if the outcome and the exit code say all
	Exit    Exit

	Refusal error  // why the run got no lease; nil if it did, or did not ask
	Job     Result // zero if the job was not tried

	ReleasedAt time.Time // by the store's clock; zero without a release
	ReleaseErr error

	unlocked    bool // an operator broke the lease
	needsRecord bool // no request has recorded the run, and the main store can
}

// OnlyRerun is said of a run that has succeeded. It is no advice, since that would be to do the work twice.
const OnlyRerun = "only --rerun would run it a second time"

// CutShort reports whether a signal, a stop, the timeout or a lost lease has made the job fail.
func (e Ending) CutShort() bool {
	return e.Job.Failed && (e.Job.Cause != NotStopped || e.Job.Signalled)
}

// Taken reports whether the run was refused because another run has, or has had, its tick or run id.
func (e Ending) Taken() bool {
	if held, ok := errors.AsType[*backends.HeldError](e.Refusal); ok && !held.Paused {
		return held.SameRun
	}
	return e.Outcome == backends.Done
}

// IsRun reports false if a signal or a wrong option has ended the run before there was anything to record.
func (e Ending) IsRun() bool { return e.Exit != Interrupted && e.Exit != Usage }

func (e Ending) as(outcome backends.Outcome, exit Exit, reason string) Ending {
	e.Outcome, e.Exit, e.Reason = outcome, exit, reason
	return e
}

// judge decides what the end of a job means. It stops the renewals.
func (r *Run) judge(job Result) Ending {
	e := Ending{Job: job}
	noun := r.Spec.Noun

	fate := noun + " was stopped"
	if job.RanOn {
		fate = noun + " ran on to its end, and could not be stopped"
	}

	leaseLost := r.Lease != nil && r.Lease.StopRenewing() == holder.Lost

	switch {
	case job.Tries == 0 && job.Cause == LeaseLost:
		return e.as(backends.Lost, Lost, r.about("the lease ran out before "+noun+" could start"))
	case job.Tries == 0:
		return e.as(backends.NotStarted, job.Exit, job.Detail)
	case job.Survivors:
		return e.as(backends.Lost, Lost, r.about("cannot kill "+noun+", so the lock stays taken until the lease runs out; "+
			"look for processes of another user, or in state D"))
	case leaseLost && r.Spec.ContinueIfLost:
		return r.lost(e, "the lease was lost, but "+noun+" went on")
	case leaseLost || job.Cause == LeaseLost: // even with exit code 0, since the job was cut short
		return r.lost(e, fate+", because the lease was lost")
	case job.Cause == TimeIsUp:
		return e.as(backends.TimedOut, Timeout, r.about(fate+" after "+job.Detail))
	case job.Cause == StopAsked:
		return e.as(backends.Stopped, Stopped, r.about(fate+": "+*r.stopRequest.Load()))
	case job.Failed && job.Detail != "":
		return e.as(backends.Failed, job.Exit, r.about(job.Detail))
	case job.Failed:
		return e.as(backends.Failed, JobsOwn, "")
	case job.Signal != "" && r.Request.RunID != "":
		return e.as(backends.Succeeded, JobsOwn, r.about(fmt.Sprintf("%s exited with 0 after %s, so %q counts as done; "+
			"check that it has finished, since %s", noun, job.Signal, r.Request.RunID, OnlyRerun)))
	}
	return e.as(backends.Succeeded, JobsOwn, "")
}

// unknownBreaker stands in if the history names no operator.
const unknownBreaker = "broken by an operator, expired, or removed"

// lost ends a run that has lost its lease. It may ask the store, so it must come after the kill.
func (r *Run) lost(e Ending, what string) Ending {
	cause := r.Lease.Cause()
	if !errors.Is(cause, backends.ErrLost) {
		return r.asLost(e, "", fmt.Sprintf("%s: %v", what, cause))
	}

	by := r.Lease.BrokenBy()
	return r.asLost(e, by, fmt.Sprintf("%s: %v (%s)", what, cause, cmp.Or(by, unknownBreaker)))
}

// lostAtRelease ends a run whose release found the lease gone.
func (r *Run) lostAtRelease(e Ending) Ending {
	by := r.Lease.BrokenBy()
	return r.asLost(e, by, "the lease was gone when "+r.Spec.Noun+" ended ("+cmp.Or(by, unknownBreaker)+"); another run may have overlapped")
}

// asLost discounts a success too, because another run may have overlapped.
func (r *Run) asLost(e Ending, brokenBy, reason string) Ending {
	exit := Lost
	if r.Spec.ContinueIfLost {
		exit = JobsOwn
	} else if r.Lease.Panicked() {
		exit = Internal
	}

	e.unlocked = brokenBy != ""
	return e.as(backends.Lost, exit, r.about(reason))
}

// about adds the key and the store to a message.
func (r *Run) about(what string) string {
	s := strconv.Quote(r.Spec.Key) + ": " + what
	if r.Store != nil {
		s += " (" + r.Store.Name() + ")"
	}
	return s
}
