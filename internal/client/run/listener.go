package run

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// Listener follows a run, to tell a person about it. Waiting and Renewal may be called from any goroutine, and must not block.
type Listener interface {
	Splaying(time.Duration)

	// FollowsWait reports whether anybody reads what Waiting says. That costs a look at the whole queue each minute.
	FollowsWait() bool
	Waiting(*backends.HeldError)

	// StoreDown says that the run waits for a store that is down at its start, and StoreLost that it goes on waiting although
	// the store has gone down. Each is called once.
	StoreDown(error)
	StoreLost(error)

	// Granted says that the job may start: under Run.Lease, or else without a lock.
	Granted()

	Renewal(s holder.State, cause error)

	// Reporting is called whenever the store has not taken the end of the job, and the run tries again.
	Reporting(err error, leaseExpired bool)

	// Ended is called once, when the stores of the lease have been told.
	Ended(Ending)

	// PausedItself says that --pause-after has paused the key, because of this run or a crash that it has found.
	PausedItself(why string)

	// Missed says that a step has failed which changes nothing about the run's outcome.
	Missed(Step, error)
}

// Step is something that a run can do without.
type Step int

// The steps are named by what they try.
const (
	HoldFallback Step = iota // beside the backends' lease
	Abandon                  // a lease that was not used
	WriteRecord              // of a run that no release has recorded
	CopyRecord               // to the record store
	ShareTicks               // between the job's stores
	SaveSnapshot             // or delete old snapshots; reported from any goroutine
)

// Silent is a Listener and an Observer that does nothing. Embed it to hear only a part.
type Silent struct{}

func (Silent) Splaying(time.Duration)                   {}
func (Silent) FollowsWait() bool                        { return false }
func (Silent) Waiting(*backends.HeldError)              {}
func (Silent) StoreDown(error)                          {}
func (Silent) StoreLost(error)                          {}
func (Silent) Granted()                                 {}
func (Silent) Renewal(holder.State, error)              {}
func (Silent) Reporting(error, bool)                    {}
func (Silent) Ended(Ending)                             {}
func (Silent) PausedItself(string)                      {}
func (Silent) Missed(Step, error)                       {}
func (Silent) Hears(Event) bool                         { return false }
func (Silent) Event(Event, backends.Record)             {}
func (Silent) Crash(backends.Record)                    {}
func (Silent) Outcome(Ending, backends.Record, []Event) {}
