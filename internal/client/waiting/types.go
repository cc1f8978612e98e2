package waiting

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
)

// This file has what goes into Next, and what comes out. A point in time is a reading of the boot clock.

// Forever is a wait without a limit, and a point in time that never comes.
const Forever = time.Duration(1<<63 - 1)

// never is the limit of a run that does not wait. It has always passed.
const noWait = -Forever

// Run is what a run was started with. It does not change during a wait.
type Run struct {
	Key      string
	HasRunID bool // or a tick
	Replace  bool
	StandsBy bool // with --standby, and for a tick that --catch-up makes up for

	Wait, Standby, CatchUp time.Duration
	Timeout                time.Duration // of one request, with its retries

	IfDown        Policy
	OnTerminal    bool // a person waits for the result
	SeveralKeys   bool
	SeveralStores bool

	KeyWaitStart   time.Duration // from when Wait and Standby count for the key
	StoreWaitStart time.Duration // from when they count for the store
	NextTick       time.Duration // Forever without a schedule
}

// Policy is what a run is to do about a store that is down at its start. It follows from --on-unavailable.
type Policy int

const (
	Awaits    Policy = iota // with fail, which is the default
	GivesUp                 // with skip, and if the run may not wait at all
	Continues               // with run or fallback: the caller starts the job all the same
)

// Seen is what a run remembers from one step to the next. [Naming] or [Arriving] makes the first.
type Seen struct {
	Store   Contact
	Refusal *backends.HeldError // the latest that was no doubt; nil before the first

	phase    phase
	step     Step          // whose answer is next
	latest   Kind          // of the latest request
	limit    time.Duration // how long to wait for the key in all; it depends on what is in the way
	wokeAt   time.Duration // the end of the latest pause; the requests since then share one timeout
	replacer replacer

	waits              bool // it has begun to wait, for the key or for the store
	hasQueued          bool // it has waited in the queue with the ticket of an ordinary arrival
	failedSince        bool // the store has failed since Refusal
	failuresAtSettling int  // those of Store, at the latest doubt
}

// Answer is what has come of a step.
type Answer struct {
	Err error // of a request or a wait in the queue; nil if the time of the wait is over

	Caution backends.Caution // with which the request was sent
	Vetoed  bool             // only a further store has refused it
	Reserve bool             // the wait was in reserve, and so the run has not watched the store

	// LastSeen is the lease or pause that the store has shown last. Only a run that goes on in an outage needs it.
	LastSeen *backends.HeldError
}

// Kind is all that a run has to know about the answer to a request.
type Kind int

const (
	Granted    Kind = iota
	Final           // waiting cannot change it: done, no attempt left, overtaken, drained, or a mistake in the request
	Taken           // another run has the key, or it is paused
	Transient       // it ends soon, perhaps without anybody running: a dead waiter, or a provisional lease
	Settling        // the key is free, but the store has only just begun to answer
	Unanswered      // nobody knows what the store has done
)

// KindOf returns the kind of an answer.
func KindOf(err error) Kind {
	refusal, held := errors.AsType[*backends.HeldError](err)

	switch {
	case err == nil:
		return Granted
	case !backends.Positive(err):
		return Unanswered
	case !held || refusal.Final:
		return Final
	case cause.Of(refusal).Kind == cause.Doubt:
		return Settling
	case refusal.Transient:
		return Transient
	}
	return Taken
}

// Step is what a run does next.
type Step struct {
	Do     Action
	Until  time.Duration // the step ends by then
	Notice Notice        // before the step

	Waited     time.Duration    // Ask, Queue: since Run.Began; 0 if the run has not waited
	Last       bool             // Ask: the store records its refusal, since the run ends with it
	Caution    backends.Caution // Queue
	MayReserve bool             // Queue: the run can do without watching the key
	Leave      bool             // Sleep: first give up the place in the queue, and any provisional lease
	Err        error            // GiveUp, End: the result; Sleep: the failure to tell of
}

// Action is the kind of a step.
type Action int

const (
	Ask    Action = iota + 1 // send the request, and repeat it until it is answered
	Queue                    // wait in the key's queue until it is worth asking again
	Sleep                    // leave the store alone for a moment, of at most a second
	GiveUp                   // free what the run may have taken, and record a refusal
	End                      // the store has had the last word
)

// News is something that a person may want to hear. Many steps have the same.
type Notice int

const (
	KeyBusy   Notice = iota + 1 // the run waits for Seen.Refusal
	StoreDown                   // it waits for its store
	StoreLost                   // it goes on waiting for its key, although the store fails
)

// later returns the time that is d after t.
func later(t, d time.Duration) time.Duration {
	if d == Forever || (t > 0 && d > Forever-t) {
		return Forever
	}
	return t + d
}
