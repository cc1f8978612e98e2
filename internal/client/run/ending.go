package run

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// Ending describes how a run ended.
type Ending struct {
	Outcome backends.Outcome
	Reason  string // a human-readable explanation; "" if the outcome and exit code are sufficient
	Exit    Exit

	// KilledBy, if not 0, is the number of the signal that counts as having killed a job that
	// exited with 0.
	KilledBy int

	Refusal error  // why the lease was not granted; nil if it was granted or never requested
	Job     Result // zero if the job was not tried

	ReleasedAt time.Time // when the lease was released, by the store's clock; zero if it was not released
	ReleaseErr error

	startErr *StartError // from Job.Check

	duplicated  bool // another run overlapped the job or repeated its success
	unlocked    bool // an operator broke the lease
	needsRecord bool // the run has no lease and no record yet, and the main store is available to record it
}

// OnlyRerun is the suffix for messages about a run id that has already succeeded. It deliberately
// does not say "use --rerun", because a user who followed that advice would do the job's work
// twice.
const OnlyRerun = "only --rerun would run it a second time"

// Message returns Reason as it is printed on this host.
func (e Ending) Message() string {
	if e.startErr == nil {
		return e.Reason
	}
	return strings.Replace(e.Reason, e.startErr.Error(), e.startErr.Local, 1)
}

// CutShort reports whether the job failed after being interrupted by a signal, a stop request, a
// timeout or the loss of its lease.
func (e Ending) CutShort() bool {
	return e.KilledBy != 0 || (e.Job.Failed && (e.Job.Cause != NotStopped || e.Job.Signalled))
}

// Taken reports whether the run was refused because another run is executing, or has executed, the
// same tick or run id.
func (e Ending) Taken() bool {
	if held, ok := errors.AsType[*backends.HeldError](e.Refusal); ok && !held.Paused {
		return held.SameRun
	}
	return e.Outcome == backends.Done
}

// IsRun reports whether the invocation counts as a run and should be recorded. It returns false if
// a signal or an invalid option ended the invocation before the job could start.
func (e Ending) IsRun() bool { return e.Exit != Interrupted && e.Exit != Usage }

func (e Ending) as(outcome backends.Outcome, exit Exit, reason string) Ending {
	e.Outcome, e.Exit, e.Reason = outcome, exit, reason
	return e
}

// classify stops renewing the lease, and determines the run's outcome from the job's result.
//
// Losing the lease does not by itself override the job's result, because the job would then be run
// again. The outcome is Lost, even if the job exited with 0, in these cases:
//
//   - lockrun stopped the job because the lease was lost;
//   - some of the job's processes could not be killed;
//   - the lease was lost after a panic in a store client.
//
// If the job never started, the outcome is NotStarted, which does not count towards --attempts.
func (r *Run) classify(job Result) Ending {
	if job.StopDenied {
		job.Cause, job.Detail = NotStopped, ""
	}

	e := Ending{Job: job}
	noun := r.Spec.Noun
	fate := noun + " was stopped"

	leaseLost := r.Lease != nil && r.Lease.StopRenewing() == holder.Lost

	switch {
	case job.Tries == 0 && job.Cause == LeaseLost:
		return e.as(backends.NotStarted, Lost, r.about("the lease ran out before "+noun+" could start"))
	case job.Tries == 0:
		return e.as(backends.NotStarted, job.Exit, job.Detail)
	case job.Survivors:
		return e.as(backends.Lost, Lost, r.about("cannot kill "+noun+", so the lock stays taken until the lease runs out; "+
			"look for processes of another user, or in state D"))
	case job.Cause == LeaseLost:
		return r.lost(e, fmt.Sprintf("%s, because the lease was lost: %s", fate, r.whyLost()))
	case leaseLost && r.Lease.Panicked(): // the store is unusable after a panic, so the result cannot be recorded
		return r.lost(e, fmt.Sprintf("the lease was lost, but %s went on: %s", noun, r.whyLost()))
	case job.Cause == TimeIsUp:
		return e.as(backends.TimedOut, Timeout, r.about(fate+" after "+job.Detail))
	case job.Cause == StopAsked:
		return e.as(backends.Stopped, Stopped, r.about(fate+": "+*r.stopRequest.Load()))
	}

	e = r.ownEnd(e)
	if leaseLost {
		e = r.withoutLease(e)
	}
	return e
}

// ownEnd classifies the result of a job that lockrun did not stop.
func (r *Run) ownEnd(e Ending) Ending {
	switch job := e.Job; {
	case job.Failed && job.Detail != "":
		return e.as(backends.Failed, job.Exit, r.about(job.Detail))
	case job.Failed:
		return e.as(backends.Failed, JobsOwn, "")
	case job.Cancellation.EndedWorkers:
		e.KilledBy = job.Cancellation.Signal
		return e.as(backends.Failed, JobsOwn, r.about(fmt.Sprintf("%s exited with 0, but %s ended its background processes, "+
			"so the work may be unfinished", r.Spec.Noun, job.Signal)))
	case job.Cancellation.Signal != 0 && r.DoubtsCancelledJob():
		e.KilledBy = job.Cancellation.Signal
		return e.as(backends.Failed, JobsOwn, r.about(fmt.Sprintf("%s exited with 0 after %s, so the work may be unfinished, "+
			"and %q does not count as done", r.Spec.Noun, job.Signal, r.Request.RunID)))
	case job.Signal != "" && r.Request.RunID != "":
		return e.as(backends.Succeeded, JobsOwn, r.about(fmt.Sprintf("%s exited with 0 after %s, so %q counts as done; "+
			"check that it has finished, since %s", r.Spec.Noun, job.Signal, r.Request.RunID, OnlyRerun)))
	}
	return e.as(backends.Succeeded, JobsOwn, "")
}

// DoubtsCancelledJob reports whether a cancelled job fails even if it exits with 0. Many programs
// do that after stopping early, and a success would mark the rest of the run id's work as done.
func (r *Run) DoubtsCancelledJob() bool { return r.Request.RunID != "" && !r.Spec.TrustExitCode }

// RestartsAfterFailure reports whether the job may start again as soon as this run has failed: for
// the next tick of --catch-up, or on a host that waits with the same run id and is no standby.
func (r *Run) RestartsAfterFailure() bool {
	return r.Spec.CatchUp > 0 || (r.Request.RunID != "" && r.Spec.Wait > 0 && r.Spec.Standby == 0)
}

// withoutLease adds a warning to e.Reason that the lease was lost before the job finished. The
// outcome is unchanged.
func (r *Run) withoutLease(e Ending) Ending {
	note := fmt.Sprintf("%s has %s, but its lease was gone by then, so another run may have overlapped", r.Spec.Noun, e.Outcome)

	if e.Reason == "" {
		e.Reason = r.about(note)
	} else {
		e.Reason += "; " + note
	}
	return e
}

// withDuplicate notes that another run overlapped the job or repeated its success. The outcome is
// unchanged.
func (r *Run) withDuplicate(e Ending) Ending {
	e.duplicated = true
	e.Reason = reason.WithDuplicate(cmp.Or(e.Reason, r.about(reason.Duplicate)))
	return e
}

// whyLost describes why the lease was lost, based on the latest renewal error.
func (r *Run) whyLost() string {
	cause := r.Lease.Cause()
	if errors.Is(cause, backends.ErrLost) {
		return fmt.Sprintf("%v (broken by an operator, expired, or removed)", cause)
	}
	return cause.Error()
}

// unlocked returns the ending of a run whose lease an operator has broken with `lockrun unlock`.
// The job's result is discarded, even if it succeeded.
func (r *Run) unlocked(e Ending, broken *core.BrokenError) Ending {
	what := "the lease was gone when " + r.Spec.Noun + " ended (" + broken.By + "); another run may have overlapped"
	if e.Job.Cause == LeaseLost {
		what = fmt.Sprintf("%s was stopped, because the lease was lost: %v (%s)", r.Spec.Noun, e.ReleaseErr, broken.By)
	}

	_, ofAdditionalKey := errors.AsType[*holder.LostKeyError](e.ReleaseErr)
	e.unlocked = !ofAdditionalKey // if only an additional key was unlocked, the job's own key records the run as lost
	return r.lost(e, what)
}

func (r *Run) lost(e Ending, why string) Ending {
	exit := Lost
	if r.Spec.ContinueIfLost {
		exit = JobsOwn
	} else if r.Lease.Panicked() {
		exit = Internal
	}

	return e.as(backends.Lost, exit, r.about(why))
}

// about prefixes a message with the run's key, and appends the name of the store.
func (r *Run) about(what string) string {
	s := strconv.Quote(r.Spec.Key) + ": " + what
	if r.Store != nil {
		s += " (" + r.Store.Name() + ")"
	}
	return s
}
