package backends

import (
	"context"
	"time"
)

// Optional interfaces of a Backend or Lease. Package lease implements all of them.

// Prober is implemented by backends that support a dry run of Acquire.
type Prober interface {
	// Probe returns the refusal that Acquire would currently return, or nil. It does not write to
	// the store.
	Probe(ctx context.Context, r Request) error
}

// Rememberer reports the last lease or pause that blocked a request, even while the store is down.
type Rememberer interface {
	// LastSeen returns the lease or pause that last blocked r, or nil. The result's Left is how
	// long that lease or pause can last after an outage begins. LastSeen does not use the network,
	// and must not be called concurrently with the run's other requests.
	LastSeen(r Request) *HeldError
}

// Expirer is implemented by backends that can end the lease of a dead run early.
type Expirer interface {
	// Expire ends the owner's lease as if it had expired, and records the run as crashed. A minimum
	// hold remains in effect. The caller must be certain that the holder and all its work are dead.
	// If the owner has no lease, Expire returns nil without writing.
	Expire(ctx context.Context, key, owner string) error
}

// Stopper is implemented by backends that can send stop requests to holders.
type Stopper interface {
	// RequestStop sends a stop request to the holder with the given token, or to all holders if
	// token is 0. It returns their states, including holders that are not Stoppable, or ErrNotHeld
	// if no job is running. Each holder keeps its lease until it releases it, and records reason in
	// the history.
	RequestStop(ctx context.Context, key string, token int64, reason string) ([]State, error)
}

// Stoppable is implemented by leases whose holders can wait for a stop request.
type Stoppable interface {
	// AwaitStop blocks until a stop is requested and returns the reason, or returns ctx's error. It
	// keeps waiting during an outage.
	AwaitStop(ctx context.Context) (reason string, err error)
}

// StopChecker is implemented by leases that can check for a stop request without waiting, even
// after their release.
type StopChecker interface {
	// StopRequested reports whether a stop has been requested. If the store is unreachable, it
	// returns false unless the lease has already received the request.
	StopRequested(ctx context.Context) bool
}

// Cleaner is implemented by backends that can delete data. Runs may start concurrently, and their
// fencing tokens still increase. Each method sends many requests, each bounded by Options.Timeout,
// and is safe to retry after an error.
type Cleaner interface {
	// Forget removes a key with its history, done-marks and pause. It returns *HeldError if a run
	// holds or is waiting for the key, and ErrNotHeld if the key does not exist. progress may be
	// nil.
	Forget(ctx context.Context, key string, progress func(Pruned)) error

	// ForgetRun removes the done-mark of runID. It returns *HeldError while that run id is running,
	// and ErrNotHeld if it has no done-mark.
	ForgetRun(ctx context.Context, key, runID string) error

	// Prune removes data whose retention has expired. If it fails, it still returns the counts so
	// far.
	Prune(ctx context.Context, o PruneOptions) (Pruned, error)
}

// PruneOptions configures [Cleaner.Prune]. The callbacks may be nil, and are never called
// concurrently.
type PruneOptions struct {
	Prefix string // only keys with this prefix

	// Idle, if not 0, also removes keys that have been unused for this long and have no lease,
	// pause, waiter, done-mark or attempt.
	Idle time.Duration

	DryRun bool // count, but change nothing

	Only     func(key string) bool // skips keys for which it returns false
	Keep     func(key string) Keep // per-key retention, overriding Options.Keep
	OnIdle   func(key string)      // called for each key that is removed
	Progress func(Pruned)          // called periodically
}

// Pruned counts what [Cleaner.Prune] has processed.
type Pruned struct {
	Keys      int // keys examined
	Idle      int // keys removed
	Documents int // other documents removed or shortened
	Skipped   int // keys skipped because a newer lockrun or another program wrote them
}
