// Package refusal says why a run was refused, in a form that code can act on. The text of a refusal is for people: it may have
// an operator's words, or the name of a store.
//
// A refusal is a backends.HeldError, and each exported field of that is promised for ever. So it embeds [Hidden] under an
// unexported name, and only this package can reach what is in there.
package refusal

import "time"

// Kind is what stands in a run's way.
type Kind int

// Pauses, drains and final refusals have fields of their own in backends.HeldError. Most are Other here.
const (
	Other       Kind = iota
	Job              // another job runs under the key
	MinimumHold      // a job has ended, and its --hold-at-least lasts
	Waiter           // the key is free, but a run that came earlier waits for it
	Remembered       // the store has lost a lease that this run has seen, and its job may still run
	HalfDone         // the last attempt of the run id was cut short, and this run may not repeat it
	Doubt            // the store has answered only for a moment, see backends.Caution. It is no answer yet, and never a skip
)

// Cause is why a run was refused.
type Cause struct {
	Kind Kind
	For  string // the job that has the key as a further key; "" if the lease is the key's own

	Silence time.Duration // since the holder's last heartbeat, if it has missed one; otherwise 0
}

// Hidden holds a Cause, and the holder's lock delay, inside an exported type.
type Hidden struct {
	cause     Cause
	lockDelay time.Duration
}

func (h *Hidden) reveal() *Cause { return &h.cause }

// Refusal is a *backends.HeldError.
type Refusal interface{ reveal() *Cause }

// Of returns the cause of a refusal.
func Of(r Refusal) Cause { return *r.reveal() }

// With gives a refusal its cause, and returns it.
func With[R Refusal](r R, c Cause) R {
	*r.reveal() = c
	return r
}
