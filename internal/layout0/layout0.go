// Package layout0 describes what release 0.1.0 stored, in terms that are the same for all of its stores.
//
// That release had a layout of its own in each store, and cannot see today's documents. Each of those stores has a
// [Source] in its file layout0.go, which reads the old data and shuts the old release out. Package lease merges it.
package layout0

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Release is the only release with this layout.
const Release = "0.1.0"

// ErrUnmigrated is the answer of a store whose old data has not been migrated.
var ErrUnmigrated error = &backends.Error{
	Err:       backends.InWords("the store contains data from lockrun "+Release+", whose locks are incompatible with this release", backends.ErrVersion),
	Remedy:    "run lockrun migrate",
	Permanent: true,
}

// Store is implemented by the stores that the old release had.
type Store interface {
	// Layout0 returns nil if this kind of server is newer. It does not use the network. Each exchange of the Source may
	// take as long as timeout.
	Layout0(timeout time.Duration) Source
}

// Of returns the old data of a store, or nil if it cannot have any.
func Of(s backends.Store, timeout time.Duration) Source {
	if old, ok := s.(Store); ok {
		return old.Layout0(timeout)
	}
	return nil
}

// Source is the old data of one store, for one goroutine. It never removes any of it.
type Source interface {
	// Found reports whether the old release has used the store. It is quick, and needs no more rights than a run.
	Found(ctx context.Context) (bool, error)

	// Fence keeps the old release from getting further leases. It may be repeated. It lets running jobs end well, and
	// returns a *backends.HeldError if it has to wait for that.
	Fence(ctx context.Context) error

	// Keys returns the state of all keys, in any order.
	Keys(ctx context.Context) ([]Key, error)

	// Records returns the runs and refusals of a key that Keys has returned, in any order.
	Records(ctx context.Context, key string) ([]Record, error)

	// Marks passes the run ids of such a key to each, about [Batch] at a time. An id may come more than once.
	Marks(ctx context.Context, key string, each func([]Mark) error) error
}

// Batch is how many records or marks are read at once.
const Batch = 256

// Embedded is a Source on this host, which is migrated without being asked.
type Embedded interface {
	// Preview reports whether the store is open for reading only. Then Fence shuts nobody out, and what is merged goes
	// into a copy that only this process sees.
	Preview() bool

	// End takes a lease from its holder, who finds that out at its next heartbeat. It writes no record.
	End(ctx context.Context, key string, token int64) error
}

// Staged is a Source that occupies the place of today's documents. Until Finish, its store answers [ErrUnmigrated].
type Staged interface {
	Finisher

	// Stage returns the store to merge into. The caller does not close it.
	Stage(ctx context.Context) (backends.Store, error)
}

// Finisher is a Source with a last step, after all of it was merged into its own store. The step may be repeated.
type Finisher interface {
	Finish(ctx context.Context) error
}

// KeyFencer is a Source whose Fence covers only the keys that exist.
type KeyFencer interface {
	// FenceKey covers one more, unless the old release has used it. It returns the key's state after that.
	FenceKey(ctx context.Context, key string) (Key, error)
}

// Key is the state of one key.
type Key struct {
	Name     string
	Token    int64 // the last one granted
	Starts   int   // since the last success, of runs without a run id
	Pause    *Pause
	Leases   []Lease
	Unfenced bool // of a KeyFencer: the old release can still get a lease
}

// Pause may have ended.
type Pause struct {
	By, Reason string
	At, Until  time.Time // Until is zero for a pause without an end
}

// Lease is a slot that is held, is kept by a minimum hold, or has run out.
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
	Live          bool // when it was read
	Recorded      bool // it was released, or its end is in the history for another reason

	// These only matter in an Embedded source, which is in use while the lease lives.
	Loose bool // a script may renew and release it by its token
	TTL   time.Duration
}

// Record is a run or a refusal.
type Record struct {
	backends.Record
	ID string // the same in the copies that the servers of a quorum have; "" in other stores
}

// Mark is what is known about a run id.
type Mark struct {
	RunID    string
	Attempts int
	At       time.Time // of the last change
	Done     time.Time // zero unless it has succeeded
}

// Used reports whether the key has ever been granted, or is paused.
func (k Key) Used() bool { return k.Token > 0 || k.Pause != nil }

// Held names a job of the old release that has the key. It returns nil if there is none.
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

// Micros reads microseconds since 1970, where 0 stands for no time.
func Micros(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.UnixMicro(n).UTC()
}

// Damaged is the error for something that the old release cannot have written.
func Damaged(where string) error {
	return backends.Permanent(where+" is not in the format that lockrun "+Release+" writes", "repair or remove it, and try again")
}
