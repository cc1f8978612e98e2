// Package backends defines the interface between lockrun and a store, the system that persists its
// leases, such as PostgreSQL or Redis. To run a function under a lock, use package lock instead,
// whose callers need only [HeldError] from this package.
//
// # Implementing a store
//
// A [Store] provides compare-and-swap on small documents and knows nothing about leases. The
// subpackages implement Store for each supported system, and package memory is the smallest
// example. A new store needs only a small part of this package:
//
//   - [Store], [Item] and [ErrConflict] define the contract.
//   - [OpenFunc], [URL] and [Options] are used to open the store.
//   - [Error] describes a failure and its remedy.
//   - [Initer], [Doctor], [Watcher] and the other interfaces of a Store are optional.
//
// # Backends
//
// The other names relate to [Backend], which package lease implements on top of any Store. Each
// Backend operation has one of three results:
//
//   - nil: the operation succeeded.
//   - A refusal ([*HeldError], [*DoneError], [ErrLost] or [ErrNotHeld]): the operation definitely
//     had no effect on the lease.
//   - Any other error: the operation may or may not have taken effect. The caller may retry with
//     the same owner, unless [IsPermanent] reports that the cause must be corrected first.
//
// Lease expiry is always decided by the store's clock, never by a host's.
//
// # Terms
//
// A key is the name of a lock, and a lease is a lock that expires unless it is renewed. A run is
// one request to execute a job under a lease. A run id names work that should succeed only once,
// such as a tick, which is a time at which a schedule fires. A done-mark is the store's record that
// a run id has succeeded.
package backends

import (
	"context"
	"os"
	"time"
)

// Backend grants and manages leases. All methods are safe for concurrent use, and return promptly
// once ctx is done.
type Backend interface {
	// Name identifies the store in messages and records. It contains no secret.
	Name() string

	// Acquire requests a lease without waiting. It returns *DoneError if the run id has already
	// succeeded, and *HeldError if no slot is free, the key is paused, or another holder has the
	// same run id.
	//
	// Acquire is idempotent: if r.Owner already has a live lease, that lease is renewed and
	// returned. The caller can therefore always count the TTL from when it sent the request that
	// succeeded.
	Acquire(ctx context.Context, r Request) (Lease, error)

	// Wait adds the refused request r to the key's queue, and returns nil when r is worth retrying.
	//
	// The queue entry outlives the call, even if Wait fails. It is removed by a grant, the refusal
	// of a request with Last set, Abandon or Close. Other waiters overtake the entry unless Wait is
	// called again within a few seconds.
	Wait(ctx context.Context, r Request) error

	// Abandon undoes an Acquire whose result is unknown or no longer wanted. It leaves behind no
	// minimum hold, attempt or record.
	Abandon(ctx context.Context, r Request) error

	// Attach looks up a lease by its fencing token, so that another process can renew or release
	// it. It returns ErrLost if there is no such lease, and *HeldError if the lease was not
	// requested with [Request.Attachable].
	Attach(ctx context.Context, key string, token int64) (Lease, error)

	// Status returns a State for each occupied slot of the given keys, and a single State for each
	// key that is not held. Without keys, it reports every key, in byte order. It does not write to
	// the store.
	Status(ctx context.Context, keys ...string) ([]State, error)

	// History returns the records of finished and refused runs, newest first. An expired lease
	// appears as [Crashed]. History does not write to the store.
	History(ctx context.Context, q Query) ([]Record, error)

	// Record adds a run that did not end with a release to the history. If a record with the same
	// token exists, the two are merged by [Complete]. A record without a token is duplicated if the
	// call is retried.
	Record(ctx context.Context, r Record) error

	// Break forcibly ends the key's lease or minimum hold with the given token, or all of them if
	// token is 0. It returns their states, or ErrNotHeld if there were none. The by argument
	// becomes the reason in their records.
	Break(ctx context.Context, key string, token int64, by string) ([]State, error)

	// Pause blocks new runs of the key without affecting a running job. It replaces an earlier
	// pause of the same kind (see [Pause.Bulk]).
	Pause(ctx context.Context, key string, p Pause) error

	// Resume ends the pause that was set on this key individually or, failing that, a [Pause.Bulk]
	// pause without a scope. It returns ErrNotHeld if there is neither.
	Resume(ctx context.Context, key string) error

	// Now returns the current time on the store's clock.
	Now(ctx context.Context) (time.Time, error)

	// Close closes connections and files. It does not release leases.
	Close() error
}

// Lease is a granted lease. Its methods are safe for concurrent use. They check the owner
// atomically with each write, so they never modify another run's lease.
type Lease interface {
	// Grant returns the details of the grant, which never change.
	Grant() Grant

	// Files returns any files that must stay open for the lease to remain valid. The guard,
	// lockrun's watchdog process, keeps them open too, so that if lockrun dies, the key stays
	// locked until the job is also dead.
	Files() []*os.File

	// Renew sets the expiry to the store's current time plus ttl. It returns ErrLost if the lease
	// has definitely expired, been removed or passed to another run, and does not recreate the
	// lease. After any other error the result is unknown, and the caller should retry.
	Renew(ctx context.Context, ttl time.Duration) error

	// Release atomically frees the slot, records the run and, if the run succeeded, marks its run
	// id as done. If it returns ErrLost, nothing was changed. Repeating a successful release
	// returns nil.
	Release(ctx context.Context, end End) error
}

// Grant describes a lease that the store has granted.
type Grant struct {
	// Token is the fencing token. It is positive, below 2^53, and greater than every earlier token
	// of the key.
	Token int64

	// Slot is the number of the granted slot, from 0 to Request.Slots-1.
	Slot int

	// Attempt counts the starts of the run id, from 1. Without a run id, it counts the starts in
	// this slot since the key's last success.
	Attempt int

	AcquiredAt time.Time     // on the store's clock, in UTC
	TTL        time.Duration // as requested
	Drift      time.Duration // margin for clock drift, which the holder must subtract from TTL
	Takeover   bool          // the previous lease expired, or its holder died, without a release

	// OtherSchedule is true if the key's previous scheduled run used a different schedule, unless
	// "lockrun crontab --apply" has since announced the change.
	OtherSchedule bool

	// Uncounted is the first tick since this schedule's last run that may have been missed but is
	// not tracked, because the key was being used with another schedule or with none. It is zero if
	// there is no such tick.
	Uncounted time.Time

	Failures int    // consecutive unsuccessful runs of the key before this one
	LastZone string // time zone of the previous run with the same schedule; "" if unknown
	Warning  string // one-line warning about the store, with a remedy; "" for none
}

// Request is a request for a lease.
type Request struct {
	Key    string
	Owner  string        // identifies the run and its lease; see [NewOwner]
	Holder string        // display name, also matched by drains; never proves ownership
	Host   string        // the holder's host name; compared with that of earlier runs
	PID    int           // not unique across containers; with Host, identifies a lease without an Owner
	TTL    time.Duration // time to live; must be positive

	// HoldAtLeast is the minimum hold: the slot stays occupied for this long after the grant, even
	// if the run ends or crashes sooner. 0 disables it.
	HoldAtLeast time.Duration

	// RunID, if not empty, names work that should succeed only once. The request is refused with
	// *HeldError while another run holds the same id, and with *DoneError once the id has
	// succeeded.
	RunID string

	Schedule string        // cron expression from which RunID was derived; "" for none
	Slots    int           // maximum number of concurrent holders, at least 1
	Waited   time.Duration // how long the caller has waited so far

	// Attachable lets the lease outlive this process, as scripts need. Anyone with the token may
	// renew and release it; see [Backend.Attach].
	Attachable bool

	// AutoRenewed means that a background heartbeat relies on TTL, so no renewal may shorten it.
	AutoRenewed bool

	// Last means that the caller will give up if refused, so the refusal is recorded in the
	// history.
	Last bool

	Zone      string // time zone of Schedule; "" without a schedule
	FirstSlot int    // lowest acceptable slot, used to get the same slot from several stores
	Rerun     bool   // grant even if the run id is done, or has failed under Standby
	Standby   bool   // refuse as Final if the run id failed, timed out or was stopped
	Replace   bool   // request that the holder stop, and overtake earlier Replace requests
	Stoppable bool   // the holder will honour stop requests

	About   string // human-readable description of the job; see [CheckAbout]
	TraceID string // trace ID of the run's span, as 32 hexadecimal digits; "" for none

	// LockDelay is how long the slot stays occupied after a job that did not exit on its own; see
	// [End]. If the run never reports a result, the delay counts from the last renewal.
	LockDelay time.Duration

	// Attempts limits how often the run id may be started. Further requests are refused with
	// [HeldError.Final], unless Rerun is set. 0 means no limit.
	Attempts int

	// PauseAfter pauses the key after this many consecutive unsuccessful runs. 0 means no limit.
	PauseAfter int

	// LatestTick means that RunID is the latest tick of Schedule rather than a backfill. With
	// Standby, the request is refused with [HeldError.Final] once a newer tick has started.
	LatestTick bool

	// Enclosing lists the runs inside whose jobs this run was started. It is nil unless the run is
	// nested.
	Enclosing *EnclosingRun

	// Main identifies the run's main store in a request to a fallback store. Only the drains set
	// for that main store apply; see [PauseScope.Under].
	Main string

	// Provisional is set while the run still needs other leases. Until its first renewal, the lease
	// lasts at most this long, and the refusals that it causes are [HeldError.Transient].
	Provisional time.Duration

	// A run may hold additional keys besides its own, each with a separate request. A lease on an
	// additional key does not count as an attempt and leaves no record.
	With   string // the run's additional keys, one per line; "" for none
	Job    string // the run's own key, if Key is an additional key
	Ticket int64  // the run's ticket from the queue of any of its keys; 0 for none

	// Caution lists reasons to refuse the request temporarily even if the key is free.
	Caution Caution
}

// Caution delays a grant while the store's contents may be out of date, because after an outage
// other hosts need a few seconds to reconnect. A caller that has only just reached the store cannot
// rule out such an outage. Only the caller knows how long the store has been responding, so the
// caller repeats the request without these flags once this settling period has passed.
type Caution struct {
	// Unreported refuses the request if the run id's last attempt has no result, because that
	// attempt's host may be about to report it.
	Unreported bool

	// Unordered refuses the request so that other runs that waited through the outage can rejoin
	// the queue.
	Unordered bool
}

// End describes how a run ended.
//
// For [Request.LockDelay], a job exited on its own if Outcome is Succeeded or Failed, Signal is
// empty, Interrupted is false, and ExitCode is not between 129 and 192, the codes that indicate
// death by a signal.
type End struct {
	Outcome  Outcome
	ExitCode *int          // the command's exit code; nil if there is none
	Tries    int           // number of times that the command was started
	Duration time.Duration // the command's running time, on the host's clock
	Reason   string        // human-readable explanation; "" for none
	Output   string        // the end of the command's output, if it is to be stored
	At       *time.Time    // if not nil, receives the store's time of a successful release

	// Signal names the signal that was sent to lockrun to end the job, such as "TERM". It is
	// "cancellation" if a context was cancelled.
	Signal string

	// Interrupted means that work was cut short although Signal is empty, as by a panic. Its only
	// effect is to start the lock delay.
	Interrupted bool
}

// Pause is an operator's order to block new runs of a key.
type Pause struct {
	By     string
	Reason string
	For    time.Duration // duration; 0 means until resumed

	// Bulk marks a pause that was set on many keys together. It does not replace a pause that was
	// set on the key individually.
	Bulk bool

	// Scope identifies the keys of a Bulk pause. Pauses with different scopes end independently.
	Scope PauseScope
}

// Query selects run records.
type Query struct {
	Key      string    // "" for all keys
	Prefix   string    // only keys with this prefix
	Since    time.Time // only runs that ended at or after this time on the store's clock
	Outcomes []Outcome // only these outcomes; nil for all runs and refusals
	Notes    bool      // if Outcomes is nil, also include the [Notes]
	Limit    int       // return at most this many of the newest matches; 0 for no limit
}

// Initer is implemented by stores and backends that need one-time setup, such as creating a table,
// topic or chroot.
type Initer interface {
	// Init creates whatever is missing. It is idempotent, and many processes may run it
	// concurrently.
	Init(ctx context.Context) error
	// InitPlan describes for an administrator what Init would do. It changes nothing.
	InitPlan() string
}

// Doctor is implemented by stores and backends that provide diagnostic checks for the doctor
// command.
type Doctor interface {
	// Doctor runs the checks and returns their results.
	Doctor(ctx context.Context) []Check
}

// Check is the result of one diagnostic check. A Check that is OK but has a Remedy is advisory.
type Check struct {
	Backend string `json:"backend"`
	Check   string `json:"check"`
	OK      bool   `json:"ok"`
	Cause   string `json:"cause"`
	Remedy  string `json:"remedy"`
}
