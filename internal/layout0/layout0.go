// Package layout0 describes the data that lockrun 0.1.0 (the "old release") stored, independently
// of the store type.
//
// The old release used a different layout in each store, and cannot read the current documents.
// Each of those stores implements a [Source] in its file layout0.go, which reads the old data and
// fences off the old release. Package lease merges the data into the current layout.
package layout0

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// Release is the only release with this layout.
const Release = "0.1.0"

// ErrUnmigrated is returned by a store whose old data has not been migrated.
var ErrUnmigrated error = &backends.Error{
	Err:       reword.Wrap("the store contains data from lockrun "+Release+", whose locks are incompatible with this release", backends.ErrVersion),
	Remedy:    "run lockrun migrate",
	Permanent: true,
}

// Store is implemented by the stores that the old release supported.
type Store interface {
	// Layout0 returns the store's old data, or nil if the old release did not support this server
	// or configuration. It does not use the network. timeout applies to each request that the
	// Source sends.
	Layout0(timeout time.Duration) Source
}

// Of returns the Source of s, or nil if s cannot contain old data.
func Of(s backends.Store, timeout time.Duration) Source {
	if old, ok := s.(Store); ok {
		return old.Layout0(timeout)
	}
	return nil
}

// Source gives access to the old data of one store, and never deletes that data. It is not safe for
// concurrent use.
type Source interface {
	// Found reports whether the old release has used the store. It is fast, and needs no more
	// permissions than a normal run.
	Found(ctx context.Context) (bool, error)

	// Fence prevents the old release from acquiring new leases, but lets running jobs finish
	// normally. It is idempotent, and returns a *backends.HeldError if it must wait for a job to
	// finish.
	Fence(ctx context.Context) error

	// Keys returns the state of all keys, in any order.
	Keys(ctx context.Context) ([]Key, error)

	// Records returns the runs and refusals of a key that Keys has returned, in any order.
	Records(ctx context.Context, key string) ([]Record, error)

	// Marks calls each with the run ids of a key that Keys has returned, in batches of about
	// [Batch]. A run id may be repeated.
	Marks(ctx context.Context, key string, each func([]Mark) error) error
}

// Batch is the number of records or marks read per request.
const Batch = 256

// Embedded is a Source on the local host, which is migrated automatically.
type Embedded interface {
	// Preview reports whether the store is open read-only. In that case Fence does not block the
	// old release, and the data is merged into a copy that is private to this process.
	Preview() bool
}

// Staged is a Source whose data occupies the location of the current documents. Its store returns
// [ErrUnmigrated] until Finish is called.
type Staged interface {
	Finisher

	// Stage returns the store to merge into. The caller does not close it.
	Stage(ctx context.Context) (backends.Store, error)
}

// Finisher is a Source that needs a final step after all its data has been merged into the same
// store. Finish is idempotent.
type Finisher interface {
	Finish(ctx context.Context) error
}

// KeyFencer is a Source whose Fence covers only the keys that exist.
type KeyFencer interface {
	// FenceKey extends the fence to key, unless the old release has used the key. It returns the
	// key's resulting state.
	FenceKey(ctx context.Context, key string) (Key, error)
}

// Key is the state of one key.
type Key struct {
	Name     string
	Token    int64 // the last token granted
	Starts   int   // runs without a run id since the last success
	Pause    *Pause
	Leases   []Lease
	Unfenced bool // with a KeyFencer: the old release can still acquire the key
}

// Pause is a key's pause, which may have expired.
type Pause struct {
	By, Reason string
	At, Until  time.Time // Until is zero for an indefinite pause
}

// Lease is a slot that is held, retained by a minimum hold, or expired.
type Lease struct {
	Slot          int
	Token         int64
	Attempt       int
	RunID         string
	Holder, Host  string
	PID           int
	Waited        time.Duration
	At            time.Time
	Expires, Hold time.Time
	Live          bool // held at the time it was read
	Recorded      bool // released, or its end is otherwise in the history
	TTL           time.Duration
}

// Record is a run or a refusal.
type Record struct {
	backends.Record
	ID string // shared by the copies on a quorum's servers; "" in other stores
}

// Mark is the stored state of a run id.
type Mark struct {
	RunID    string
	Attempts int
	At       time.Time // time of the last change
	Done     time.Time // time of the success, or zero
}

// Used reports whether the key has ever been granted, or is paused.
func (k Key) Used() bool { return k.Token > 0 || k.Pause != nil }

// Held returns an error that describes a job of the old release holding the key, or nil if there is
// no such job.
func (k Key) Held() *backends.HeldError {
	for _, l := range k.Leases {
		if l.Live {
			return &backends.HeldError{Key: k.Name, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token,
				Since: l.At, Until: l.Expires, Reason: "a job of lockrun " + Release}
		}
	}
	return nil
}

// Ended returns the record of the lease's run.
func (l Lease) Ended(key string, outcome backends.Outcome, at time.Time) backends.Record {
	return backends.Record{Key: key, RunID: l.RunID, Attempt: l.Attempt, Holder: l.Holder, Host: l.Host, PID: l.PID,
		Token: l.Token, Slot: &l.Slot, Outcome: outcome, StartedAt: l.At, EndedAt: at, Waited: l.Waited}
}

// Micros converts microseconds since the Unix epoch to a time. It maps 0 to the zero time.
func Micros(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.UnixMicro(n).UTC()
}

// Damaged returns the error for data that the old release cannot have written.
func Damaged(where string) error {
	return backends.Permanent(where+" is not in the format that lockrun "+Release+" writes", "repair or remove it, and try again")
}
