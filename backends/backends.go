// Package backends is for those who write a store: a system that keeps lockrun's leases. To run a function under a lock, use
// package lock instead. Its users need only [HeldError] from here.
//
// A [Store] keeps documents and knows nothing about leases; each folder here has one, and memory is the smallest. A new store
// needs few of this package's names:
//
//   - [Store], [Item] and [ErrConflict] are its contract;
//   - [OpenFunc], [URL] and [Options] open it;
//   - [Error] says what has failed, and what a person can do about it;
//   - [Initer], [Doctor] and [Watcher] are optional.
//
// Most other names belong to a [Backend], which package lease makes of any Store, and which the rest of lockrun uses.
// Each operation of a Backend ends in one of three ways:
//
//   - nil: the store did it;
//   - a refusal: [*HeldError], [*DoneError], [ErrLost] or [ErrNotHeld];
//   - any other error: nobody knows whether the store did it. The caller may repeat the request with the same owner, unless
//     [IsPermanent] says that this is useless.
//
// The store's clock decides when a lease ends. A host's clock never does.
package backends

import (
	"context"
	"os"
	"time"
)

// Backend keeps leases. All methods are safe for concurrent use, and return soon after ctx has ended.
type Backend interface {
	// Name identifies the store in messages and records. It contains no secret.
	Name() string

	// Acquire asks for a lease once, without waiting. It refuses with *DoneError if the run id has succeeded. It refuses with
	// *HeldError if no slot is free, the key is paused, or another run has the same run id.
	//
	// A repeated request finds its own lease while that lasts, and renews it. So the caller can always count from the moment
	// it sent the request that was answered.
	Acquire(ctx context.Context, r Request) (Lease, error)

	// Wait returns nil when it is worth repeating the refused request r. It gives r a place in the key's queue.
	// The place outlasts the call, also one that fails: it ends with a grant, a last refusal, Abandon or Close. Others
	// pass it if Wait is not called again within a few seconds.
	Wait(ctx context.Context, r Request) error

	// Abandon undoes an Acquire whose answer is unknown or no longer wanted. It leaves no minimum hold, attempt or record.
	Abandon(ctx context.Context, r Request) error

	// Attach finds a lease by its token, so that another process can renew or release it. It returns ErrLost if there is
	// none, and *HeldError if the lease is not Loose.
	Attach(ctx context.Context, key string, token int64) (Lease, error)

	// Status returns one State for each taken slot of the keys, and one for a key that is not held. Without keys it covers
	// all, in byte order. It does not write.
	Status(ctx context.Context, keys ...string) ([]State, error)

	// History returns finished and refused runs, newest first. A lease that ran out appears as crashed. It does not write.
	History(ctx context.Context, q Query) ([]Record, error)

	// Record adds a run that had no release. If its token already has a record, that is completed, see [Complete].
	// A record without a token appears twice if the request is repeated.
	Record(ctx context.Context, r Record) error

	// Break ends the lease or minimum hold with this token, or all of them for token 0. It returns what it ended, or
	// ErrNotHeld. by becomes the reason in the records.
	Break(ctx context.Context, key string, token int64, by string) ([]State, error)

	// Pause refuses new runs of the key. It replaces an earlier pause of the same kind, and leaves a running job alone.
	Pause(ctx context.Context, key string, p Pause) error

	// Resume ends the pause that was set by name. It returns ErrNotHeld if there is none.
	Resume(ctx context.Context, key string) error

	// Now returns the store's clock.
	Now(ctx context.Context) (time.Time, error)

	// Close frees connections and files. It releases no lease.
	Close() error
}

// Lease is one granted lease. Its methods are safe for concurrent use and compare the owner in the same atomic step that
// changes the record: they never touch a lease of somebody else.
type Lease interface {
	// Grant returns what was granted. It never changes.
	Grant() Grant

	// Files returns the files that must stay open for the lease to last, if any. The guard keeps copies, so that after
	// lockrun's death nobody gets the key until the job is dead too.
	Files() []*os.File

	// Renew sets the expiry to the store's now plus ttl. ErrLost: the lease is positively gone, expired or somebody
	// else's, and was not re-created. Any other error: not known, ask again.
	Renew(ctx context.Context, ttl time.Duration) error

	// Release frees the slot, writes the record and marks a successful run id as done, all in one step. After ErrLost
	// nothing has changed. Repeating a release that worked returns nil.
	Release(ctx context.Context, end End) error
}

// Grant is what the store handed out.
type Grant struct {
	Token      int64         // fencing token: positive, below 2^53, greater for each later grant of the key, for ever
	Slot       int           // 0 to Request.Slots-1
	Attempt    int           // 1 for the first start of the run id, or without one in this slot since the key's last success
	AcquiredAt time.Time     // the store's clock, UTC
	TTL        time.Duration // as requested
	Drift      time.Duration // what the holder has to subtract from TTL before it relies on it, for clocks that differ in rate
	Takeover   bool          // the lease before this one ran out, or its holder died, without a release

	OtherSchedule bool // the key's previous scheduled run had other times than this one

	// Uncounted is a tick that may have been missed, but is in no gap: the key ran by another schedule then, or by none.
	// It is the first such tick since the last run by this schedule, or zero.
	Uncounted time.Time

	Failures int    // how many runs of the key in a row had not succeeded
	LastZone string // of the key's previous run with the same schedule; "" if not known
	Warning  string // about the store, for the user: one line with a remedy; "" for none
}

// Request asks for a lease.
type Request struct {
	Key         string
	Owner       string        // 128 random bits as 32 hexadecimal digits; one for each run; the lease's identity
	Holder      string        // shown to people, and names the host in a drain; it never decides whose a lease is
	Host        string        // where the holder runs; shown, never compared
	PID         int           // shown, never compared: it proves nothing across containers
	TTL         time.Duration // positive
	HoldAtLeast time.Duration // how long after the grant the slot stays taken, even when released or crashed earlier; 0: not
	RunID       string        // refused with *HeldError while another runs it, with *DoneError once one has succeeded; "" for none
	Schedule    string        // the cron expression that named the run, for the record; "" for none
	Slots       int           // how many holders at once, at least 1
	Waited      time.Duration // how long the caller has waited so far, for the record

	Loose  bool // a script's lease: it outlives this process, and anybody who has the token may renew and release it
	Minded bool // a background heartbeat relies on TTL, so no renewal may ask for less
	Last   bool // the caller gives up if it is refused, so the refusal goes into the history

	Zone      string // the time zone in which Schedule was read; "" without a schedule
	FirstSlot int    // no lower slot will do. With it, a run gets the same slot from several stores
	Rerun     bool   // grant it even if the run id is done, or has failed under Standby
	Standby   bool   // refuse for good if the run id has failed, timed out or was stopped
	Replace   bool   // ask the holder to stop, and overtake earlier requests that did the same
	Stoppable bool   // the holder will obey a request to stop; see [Stoppable]

	About   string // what the job is, for people; see [CheckAbout]
	TraceID string // of the run's span, as 32 hexadecimal digits; "" for none

	// LockDelay is how long the slot stays taken after a job that did not end by itself; see [End]. If nobody reports the end,
	// it counts from the last renewal.
	LockDelay time.Duration

	// Attempts refuses the run id for good once it was started so often, unless Rerun is set. 0 sets no limit.
	Attempts int

	// PauseAfter pauses the key once so many of its runs in a row have not succeeded. 0 sets no limit.
	PauseAfter int

	// LatestTick says that RunID is the latest tick of Schedule, and no backfill. With Standby, the request is refused for
	// good once a newer tick has started.
	LatestTick bool

	// Enclosing lists the runs around a nested run, and is nil for any other.
	Enclosing *EnclosingRun

	// Main is set by a fallback, and stands for the run's main store. Only the drains of that store apply.
	Main string

	// Provisional is set while further stores have to grant the lease too. It then lasts only so long, and the refusals that it
	// causes are Transient, until it is first renewed.
	Provisional time.Duration

	// A run may hold further keys beside its own, each by a request of its own. Such a lease has no attempt and leaves no record.
	With   string // the run's further keys, one a line; "" for none
	Job    string // in the request for a further key: the run's own key
	Ticket int64  // the number of the place that the run has had in the queue of any of its keys; 0 for none

	// Caution names the doubts for which the request is refused although the key is free.
	Caution Caution

	// Detached makes the lease outlive this process.
	//
	// Deprecated: use Loose.
	Detached bool

	// Token is the token to grant, if it is higher than the key's last.
	//
	// Deprecated: leave it to the store.
	Token int64
}

// Caution is what a run doubts because it has heard from the store only for a short time. Only the caller knows how long
// that is, so it repeats the request without the doubt once that has passed.
type Caution struct {
	Unreported bool // the last attempt of the run id has no known end, and its host may be about to report one

	// Empty has no effect.
	//
	// Deprecated: a key without a document is free, also after an outage.
	Empty bool

	Unordered bool // other runs have waited through the outage too, and have yet to take their places in the queue
}

// End says how a run ended.
//
// For [Request.LockDelay], a job has ended by itself if it succeeded or failed without a Signal, was not Interrupted, and has
// no exit code from 129 to 192, which stand for signals.
type End struct {
	Outcome  Outcome
	ExitCode *int          // COMMAND's own; nil if there is none
	Tries    int           // how often COMMAND was started; 0 if it was not
	Duration time.Duration // from the start of COMMAND to its end, by the host's clock
	Reason   string        // for people; "" for none
	Output   string        // the last bytes that COMMAND printed, if they are to be kept
	At       *time.Time    // a successful release puts the store's time here, unless nil
	Signal   string        // like "TERM", if a signal sent to lockrun asked the job to end; "cancellation" for a context

	Interrupted bool // something other than a Signal cut the job short, like a panic. It only starts the lock delay
}

// Pause is an operator's hold on a key.
type Pause struct {
	By     string
	Reason string
	For    time.Duration // 0: until resumed
	Bulk   bool          // one of many keys: it leaves a pause by name as it is; see [BulkResumer]
	Scope  PauseScope    // with Bulk: of which keys; pauses of different scopes have their own ends
}

// Query selects run records.
type Query struct {
	Key      string    // "" for all keys
	Prefix   string    // only keys that begin with it
	Since    time.Time // only what ended at this moment of the store's clock or later; zero: everything
	Outcomes []Outcome // only these; nil: all runs and refusals
	Notes    bool      // without Outcomes: the [Notes] too
	Limit    int       // at most this many of those that match, the newest; 0: no limit
}

// Initer is implemented by backends whose table, topic or chroot has to be created once.
type Initer interface {
	// Init creates what is missing. It may be repeated, and run by many processes at once.
	Init(ctx context.Context) error
	// InitPlan is what Init would do, as text for an administrator; it touches nothing.
	InitPlan() string
}

// Doctor is implemented by backends that can examine themselves.
type Doctor interface {
	Doctor(ctx context.Context) []Check
}

// Check is one finding of a Doctor. OK with a remedy is advice.
type Check struct {
	Backend string `json:"backend"`
	Check   string `json:"check"`
	OK      bool   `json:"ok"`
	Cause   string `json:"cause"`
	Remedy  string `json:"remedy"`
}
