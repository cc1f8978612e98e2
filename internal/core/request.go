package core

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// Request extends backends.Request with the fields that only lockrun's own code sets.
//
// The callbacks may be nil. They may be called repeatedly and from any goroutine, and must not
// block. A call does not guarantee that the lease will be granted.
type Request struct {
	backends.Request

	// ShowsPlace requests backends.HeldError.Place, the position in the queue. Computing it
	// requires listing the whole queue.
	ShowsPlace bool

	// MayOverlap means that the job continues if its lease is lost, so an overlap is intended and
	// is not recorded as a duplicate.
	MayOverlap bool

	// Grace is how long the job has to stop before it is killed, or 0 for [DefaultGrace].
	Grace time.Duration

	// JobGivesUp replaces Last in a request for an additional key, whose refusal is not recorded.
	JobGivesUp bool

	// Sightings, if set, keeps what this request sees of the key for the run's later requests.
	Sightings *Sightings

	// OnlyIfSeen makes Probe return nil without reading the store, unless Sightings has a lease or
	// pause for this key in that store.
	OnlyIfSeen bool

	// MissedTick is the run's tick if the run was started late to catch up on it, and otherwise
	// zero.
	MissedTick time.Time

	// Outranks lists the owner IDs that the run's earlier stores have passed to OnOutranked. It is
	// nil in the first store, and without Replace.
	Outranks []string

	// OnOutranked is called before Acquire returns a lease, with the owner IDs of the key's leases
	// and recent runs. The store regards none of those runs as newer than this one.
	OnOutranked func(owners []string)

	// OnReserve, if set, allows a standby to wait in reserve, which means polling the key
	// occasionally instead of watching it. The waiting goroutine calls OnReserve before each period
	// in which it does not watch the store.
	OnReserve func()

	// OnFront is called when the waiter reaches the front of the queue, so that the caller can
	// prepare to start the job.
	OnFront func()

	// OnFree is called when the key is found free, just before the write that acquires it.
	OnFree func()

	// OnCrash is called with the record of a run whose lease ended without a release. Each crash is
	// reported to the first request that detects it and has OnCrash set, whether or not that
	// request is granted. If crashes that were reported earlier pause the key, OnCrash receives a
	// record of this request as skipped instead.
	OnCrash func(backends.Record)
}

// DefaultGrace returns the grace period of a lease with this TTL, unless the user sets one.
func DefaultGrace(ttl time.Duration) time.Duration { return min(10*time.Second, ttl/6) }

// Plain returns a Request with none of the internal fields set.
func Plain(r backends.Request) Request { return Request{Request: r} }

// Refused is like backends.Request.Refused, but notes if the refusal is a pause that began after
// r.MissedTick, so that the tick remains to be caught up.
func (r Request) Refused(err error, at time.Time) backends.Record {
	rec := r.Request.Refused(err, at)

	held, isHeld := errors.AsType[*backends.HeldError](err)
	if isHeld && held.Paused && !r.MissedTick.IsZero() && held.Since.After(r.MissedTick) {
		rec.Reason = reason.LaterPause(rec.Reason)
	}
	return rec
}
