package waiting

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// This file defines the inputs and outputs of Next. A point in time is expressed as the duration
// since the host booted; see package boottime.

// Forever represents an unlimited duration, or a deadline that is never reached.
const Forever = time.Duration(1<<63 - 1)

// noWait is a deadline in the distant past, which makes the run give up immediately.
const noWait = -Forever

// Run holds the settings of a run, which do not change while it waits.
type Run struct {
	Key      string
	HasRunID bool // the run has a run id or a scheduled tick
	Replace  bool
	StandsBy bool // set with --standby, and when --catch-up runs a missed tick

	Wait, Standby, CatchUp time.Duration
	Timeout                time.Duration // the timeout of each request, including its retries

	IfDown        Policy
	OnTerminal    bool // the run is interactive
	SeveralKeys   bool
	SeveralStores bool

	KeyWaitStart   time.Duration // Wait and Standby count from this time when waiting for the key
	StoreWaitStart time.Duration // Wait and Standby count from this time when waiting for the store
	NextTick       time.Duration // the time of the next tick, or Forever if there is no schedule
}

// Policy determines what a run does if the store is unavailable when the run starts. It is derived
// from --on-unavailable.
type Policy int

const (
	Awaits    Policy = iota // wait for the store (--on-unavailable fail, the default)
	GivesUp                 // give up (--on-unavailable skip, or a run that may not wait)
	Continues               // let the caller start the job anyway (--on-unavailable run or fallback)
)

// Seen is the state that a waiting run carries from one call of [Next] to the next. Create it with
// [ResolvingTick] or [Acquiring].
type Seen struct {
	Store   Contact
	Refusal *backends.HeldError // the latest refusal, ignoring those of kind Settling; may be nil

	phase       phase
	step        Step          // the step in progress
	latest      Kind          // the result of the latest request
	limit       time.Duration // the total time to wait for the key, which depends on the blocker
	wokeAt      time.Duration // when the latest sleep or wait ended; all requests since then share one timeout
	awaitedStop bool          // a run with --replace has waited for a running job to stop

	waits              bool // the run has begun to wait for the key or the store
	hasQueued          bool // the run has no queue position to restore after an outage, so it skips the requeueTime delay
	vetoed             bool // Refusal came only from an additional store
	failedSince        bool // the store has failed since the latest refusal
	pending            bool // another host's lease for the run's tick was still provisional at the latest read
	failuresAtSettling int  // the value of Store.failures when a request last had the result Settling
}

// Answer is the result of executing a Step.
type Answer struct {
	Err error // the error of the request or wait; nil if a wait reached its deadline

	Caution backends.Caution // the post-outage restrictions that were sent with the request
	Vetoed  bool             // only an additional store refused the request
	Reserve bool             // the run polled the key occasionally instead of watching it from the queue

	// LastSeen is the lease or pause that most recently blocked this run. If the store then fails,
	// the job must not start until LastSeen has expired, even if --on-unavailable is set to "run"
	// or "fallback".
	LastSeen *backends.HeldError

	// Reservation is what became of other runs' provisional leases for the same tick or run id.
	Reservation core.Reservation
}

// Kind classifies the result of a request for the lease.
type Kind int

const (
	Granted    Kind = iota
	Final           // waiting cannot help: the run is done, out of attempts, superseded or invalid, or its host is drained
	Taken           // the key is held by another run, or paused
	Transient       // the key is briefly reserved by a run that may never start, such as a dead waiter
	Settling        // the key is free, but the store may only just have recovered from an outage
	Unanswered      // the request failed, and may or may not have taken effect
)

// KindOf classifies the error that a request returned.
func KindOf(err error) Kind {
	held, ok := errors.AsType[*backends.HeldError](err)

	switch {
	case err == nil:
		return Granted
	case !backends.IsRefusal(err):
		return Unanswered
	case !ok || held.Final:
		return Final
	case held.Cause.Kind == refusal.Settling:
		return Settling
	case held.Transient:
		return Transient
	}
	return Taken
}

// Step is what a run does next.
type Step struct {
	Do     Action
	Until  time.Duration // the deadline of the step
	Notice Notice        // what to report to the user before the step

	Waited     time.Duration    // for Ask and Queue: the time since Run.KeyWaitStart, or 0 if the run has not waited
	Last       bool             // for Ask: this is the final request, so the store records a refusal
	Caution    backends.Caution // for Queue: restrictions that apply shortly after a possible store outage
	MayReserve bool             // for Queue: the run may poll occasionally instead of watching the key
	Leave      bool             // for Sleep: first remove the queue entry and release any provisional lease
	Err        error            // for GiveUp and End: the result; for Sleep: the failure to report
}

// Action specifies what a waiting run must do in its next [Step].
type Action int

const (
	Ask    Action = iota + 1 // send the request, and retry until the store responds
	Queue                    // wait in the key's queue until the lease may be available
	Sleep                    // sleep for up to a second
	GiveUp                   // release anything that the run may have acquired, and record a refusal
	End                      // return the store's response, which is final
)

// Notice tells the user why the run is waiting. Consecutive steps often carry the same Notice.
type Notice int

const (
	KeyBusy   Notice = iota + 1 // the run waits for the blocker described by Seen.Refusal
	StoreDown                   // the run waits for an unavailable store
	StoreLost                   // the store has failed while the run was waiting for the key, and the wait continues
)

// later returns t + d, or Forever if d is Forever or the sum would overflow.
func later(t, d time.Duration) time.Duration {
	if d == Forever || (t > 0 && d > Forever-t) {
		return Forever
	}
	return t + d
}
