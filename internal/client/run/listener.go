package run

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// Listener receives a run's progress in order to display it. Waiting and Renewal may be called from
// any goroutine, and must not block.
type Listener interface {
	Splaying(time.Duration)

	// FollowsWait reports whether the run should call Waiting with progress updates while it waits
	// for its key. The updates are optional because they require reading the key's whole queue once
	// a minute.
	FollowsWait() bool
	Waiting(*backends.HeldError)

	// Misdated is called if a date in the future blocks the run. claim reports whether this run
	// is the first of its key to warn in this clock hour.
	Misdated(held *backends.HeldError, claim func() bool)

	// StoreDown is called if the store is already unavailable when the run begins, and the run
	// waits for it to recover. StoreLost is called if the store fails later, while the run is
	// waiting for the key to become free. Each is called at most once.
	StoreDown(error)
	StoreLost(error)

	// Granted is called when the job may start. Run.Lease is nil if the job runs without a lock.
	Granted()

	Renewal(s holder.State, cause error)

	// Reporting is called before each retry when the job's result could not be recorded in the
	// store.
	Reporting(err error, leaseExpired bool)

	// Ended is called once at the end of the run, after the release of any lease.
	Ended(Ending)

	// PausedItself is called if the key has reached its --pause-after limit and was paused
	// automatically. The last failure was either this run's own, or another run's crash that this
	// run detected.
	PausedItself(why string)

	// Missed is called when an optional step fails. The run's outcome is not affected.
	Missed(Step, error)
}

// Step identifies an optional operation, whose failure does not affect the run's outcome.
type Step int

// If one of these optional steps fails, the run calls Listener.Missed.
const (
	HoldFallback Step = iota // hold the fallback's lease in addition to the backends' leases
	SyncAttempt              // make the attempt survive a power failure
	Abandon                  // release a lease that was never used
	WriteRecord              // record a run that had no lease
	CopyRecord               // copy the run's record to the record store
	ShareTicks               // mark ticks that finished in one store as finished in the others
	SaveSnapshot             // save an output snapshot or delete old ones; reported from any goroutine
)

// Silent is a no-op Listener and Observer. Embed it to implement only some of the methods.
type Silent struct{}

func (Silent) Splaying(time.Duration)                    {}
func (Silent) FollowsWait() bool                         { return false }
func (Silent) Waiting(*backends.HeldError)               {}
func (Silent) Misdated(*backends.HeldError, func() bool) {}
func (Silent) StoreDown(error)                           {}
func (Silent) StoreLost(error)                           {}
func (Silent) Granted()                                  {}
func (Silent) Renewal(holder.State, error)               {}
func (Silent) Reporting(error, bool)                     {}
func (Silent) Ended(Ending)                              {}
func (Silent) PausedItself(string)                       {}
func (Silent) Missed(Step, error)                        {}
func (Silent) Wants(Event) bool                          { return false }
func (Silent) Event(Event, backends.Record)              {}
func (Silent) Crash(backends.Record)                     {}
func (Silent) Outcome(Ending, backends.Record, []Event)  {}
