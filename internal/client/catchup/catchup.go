// Package catchup implements --catch-up. It runs a job's owed ticks (scheduled times that were
// missed or interrupted), and then the current tick. The runs of one lockrun invocation are called
// a series.
//
// Each tick is a separate run with its own lease. Before each run, the series rereads the key and
// picks the oldest owed tick. The series moves on only once that tick has finished, on this host or
// another. If the store refuses the lease for an unfinished tick, for example because another host
// is running it, the series ends. The remaining ticks are left to the key's current holder or to
// the next invocation.
//
// As a result, hosts that catch up concurrently run the ticks in order, waiting processes do not
// accumulate, and memory use does not depend on the number of owed ticks.
//
// The package does not deal with options, messages or processes, so that the simulator can run it.
package catchup

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// Series tracks the progress of one invocation with --catch-up, which performs one run for each
// missed tick and a final run for the current tick.
//
// For each run, set the Name callback of a storeset.Acquisition to [Series.Name], which chooses the
// tick to run. Then pass the Acquisition to [Series.Take] to acquire the lease.
type Series struct {
	window time.Duration

	current holder.Tick // the tick at which lockrun was started; zero until the store's clock has been read
	open    bool        // the current tick had not failed when the series began
	passed  time.Time   // ticks up to and including this one are not requested again
	owed    time.Time   // the tick being caught up; zero while running the current tick
	unseen  bool        // the key had never run when the series began
	ran     bool        // an earlier run of the series had the lease
}

// End describes how one run in a [Series] of catch-up runs ended.
type End struct {
	Outcome backends.Outcome
	Refusal error // why the lease was not granted
	Halt    bool  // a signal or a stop request was received
}

// Run calls the callback for each missed or interrupted tick within window, and then for the
// current tick.
//
// If any run fails, Run returns the result of the first failure. Otherwise it returns the last
// result, except that a tick that this host did not need to run never overrides a success. For
// example, if this host completes one tick and skips the next because another host runs it, Run
// returns the success.
func Run[T any](window time.Duration, run func(*Series) (T, End)) (result T) {
	s := &Series{window: window}

	for failed, succeeded := false, false; ; {
		own, end := run(s)
		if !failed && !(succeeded && taken(end.Refusal)) {
			result = own
		}

		succeeded = succeeded || end.Outcome == backends.Succeeded
		failed = failed || end.Outcome.Bad()

		ran := end.Refusal == nil && end.Outcome.Started()
		stopped := end.Halt || end.Outcome == backends.Stopped
		tickEnded := ran || over(end.Refusal)
		if !s.Behind() || stopped || !tickEnded {
			return result
		}

		s.passed, s.owed = s.owed, time.Time{}
		s.ran = s.ran || ran
	}
}

// Behind reports whether the run in progress is catching up on an earlier tick. Only such a run can
// be followed by another run in the series.
func (s *Series) Behind() bool { return !s.owed.IsZero() }

// FirstBetweenTicks reports whether this is the key's first run and was started between two ticks
// instead of on schedule. An example is a new job that is scheduled for 03:00 and first started at
// noon.
func (s *Series) FirstBetweenTicks() bool { return s.unseen && s.current.BetweenTicks() }

// Begun reports whether the series has already moved on from the first tick that it had to catch up
// on.
func (s *Series) Begun() bool { return !s.passed.IsZero() }

// StopRequested reports whether catching up must end early because the last run was asked to stop.
// lease is that run's lease, or nil. The store is queried because a short job can finish before the
// stop request reaches it.
func (s *Series) StopRequested(lease *holder.Lease) bool {
	return s.Behind() && lease != nil && lease.StopRequested(context.Background())
}

// over reports whether the store refused a run because its tick (scheduled time) has already
// succeeded, has failed, or has no attempts left.
func over(refusal error) bool {
	held, isHeld := errors.AsType[*backends.HeldError](refusal)
	return (isHeld && held.Final && held.SameRun) || errors.As(refusal, new(*backends.DoneError))
}

// taken reports whether a refusal means that the tick is running elsewhere, has finished, or does
// not need to run.
func taken(refusal error) bool {
	held, isHeld := errors.AsType[*backends.HeldError](refusal)
	return (isHeld && held.SameRun) || over(refusal) || errors.Is(refusal, ErrNotOwed)
}
