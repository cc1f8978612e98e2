package core

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Cleaner deletes data. Runs may start concurrently, and their fencing tokens still increase. Each
// method sends many requests, each bounded by Options.Timeout, and is safe to retry after an
// error.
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

	Only     func(key string) bool          // skips keys for which it returns false
	Keep     func(key string) backends.Keep // per-key retention, overriding Options.Keep
	OnIdle   func(key string)               // called for each key that is removed
	Progress func(Pruned)                   // called periodically
}

// Pruned counts what [Cleaner.Prune] has processed.
type Pruned struct {
	Keys      int // keys examined
	Idle      int // keys removed
	Documents int // other documents removed or shortened
	Skipped   int // keys skipped because a newer lockrun or another program wrote them
}
