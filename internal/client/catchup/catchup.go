// Package catchup runs the ticks that a job still owes, and then the current one.
//
// Each tick is a run of its own, with its own lease. Before each, the series reads the key again and takes the oldest tick
// that is owed. It passes a tick only when that has ended, here or elsewhere. If anything else is in the way, the series is
// over, and whoever is in the way or starts next goes on. So hosts that catch up together keep the order, no process stays
// behind, and the series remembers one tick however many are owed.
//
// The package knows nothing of options, messages or processes. So a simulator can run it.
package catchup

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// Series is the runs of one start. Each takes its lease with Take, and a storeset.Acquisition whose Name is that of the series.
type Series struct {
	window time.Duration

	current holder.Tick // of the start; zero until a store has told the time
	open    bool        // the current tick had not failed then
	passed  time.Time   // no tick up to this one is asked for again
	owed    time.Time   // the tick of the run that is under way; zero if it has the current one
	unseen  bool        // the key had never run then
	ran     bool        // an earlier run of the series had the lease
}

// End is how a run of the series has ended.
type End struct {
	Outcome backends.Outcome
	Refusal error // why it got no lease
	Halt    bool  // a signal or a request to stop has come
}

// Run calls run for each owed tick of the last window, and for the current one. It returns the result that speaks for all:
// the first failure, or else the last. After a success, it does not count that another host has the rest.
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

// Behind reports whether the run that is under way has an owed tick, so that another would follow it.
func (s *Series) Behind() bool { return !s.owed.IsZero() }

// FirstBetweenTicks reports whether this is the very first start of the key, and comes long after the tick that it runs.
func (s *Series) FirstBetweenTicks() bool { return s.unseen && s.current.BetweenTicks() }

// Begun reports whether the run that is under way follows another.
func (s *Series) Begun() bool { return !s.passed.IsZero() }

// StopRequested reports whether somebody has asked the run of this lease to stop, and another would follow it. A short job
// ends before it notices that. The lease may be nil.
func (s *Series) StopRequested(lease *holder.Lease) bool {
	return s.Behind() && lease != nil && lease.StopRequested(context.Background())
}

// over reports whether a refusal says that the tick is done, has failed, or has no attempt left.
func over(refusal error) bool {
	held, isHeld := errors.AsType[*backends.HeldError](refusal)
	return (isHeld && held.Final && held.SameRun) || errors.As(refusal, new(*backends.DoneError))
}

// taken reports whether a refusal leaves this host nothing to do for the tick.
func taken(refusal error) bool {
	held, isHeld := errors.AsType[*backends.HeldError](refusal)
	return (isHeld && held.SameRun) || over(refusal) || errors.Is(refusal, ErrNotOwed)
}
