package run

import (
	"cmp"
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
)

// Spec configures a run. Fields without a comment correspond to the command-line option of the same
// name.
type Spec struct {
	Key   string
	With  []holder.Key
	Slots int
	About string

	Owner   string // the owner ID of the lease; generated if empty
	Holder  string
	Host    string // Host and PID are informational
	PID     int
	TraceID string

	TTL, Heartbeat, Grace  time.Duration
	HoldAtLeast, LockDelay time.Duration

	RunID, Schedule      string
	Zone                 string // the time zone of Schedule; without RunID, "" means the host's
	Attempts, PauseAfter int
	Rerun, Replace       bool

	Wait, Standby, CatchUp, Splay time.Duration

	BackendTimeout time.Duration // 0 for the default; an explicit value also limits retries of the release
	OnUnavailable  OnUnavailable
	ContinueIfLost bool // --on-lost continue

	TrustExitCode bool

	// Script is true if the lease is acquired on behalf of another process, typically a shell
	// script. That process does the work, and can renew or release the lease by passing its fencing
	// token to lockrun. AutoRenewed is true if the current process also keeps renewing the script's
	// lease.
	Script, AutoRenewed bool

	// OnTerminal means that the run is interactive, so configuration errors are reported
	// immediately instead of being retried.
	OnTerminal bool

	// Noun is the phrase that refers to the job in messages, such as "the command".
	Noun string

	// KeepAfter is how long to wait before starting the goroutines that keep the lease renewed. A
	// job that ends sooner avoids the cost of starting them.
	KeepAfter time.Duration

	// AutoTTL, if not nil, chooses the TTL once the store is open. Heartbeat and Grace are derived
	// from that TTL unless they are set.
	AutoTTL func(ctx context.Context, store core.Backend) time.Duration

	// Enclosure describes the outer runs. It is set if this run may be nested inside another run's
	// job.
	Enclosure Enclosure
}

// OnUnavailable selects what a run does if a store is unavailable, like the --on-unavailable
// option. The option's value "fallback" has no constant here: to get that behaviour, add a fallback
// store to Run.Stores.
type OnUnavailable int

// These are values of --on-unavailable.
const (
	Fail OnUnavailable = iota
	Skip
	RunAnyway
)

// Enclosure describes the enclosing runs of a nested run, which is a run started by another run's
// job.
type Enclosure interface {
	// Runs returns the enclosing runs that still hold their leases, or nil. If a pause applies to
	// one of them, the store exempts the nested run from that pause, because a job that is already
	// running must be allowed to finish.
	Runs(ctx context.Context, store core.Backend) *backends.EnclosingRun

	// Blocks reports whether the runs in which this run is nested hold every slot of key. If so,
	// waiting for key would deadlock.
	Blocks(ctx context.Context, store core.Backend, key holder.Key) bool
}

// Keys returns all keys that the run locks: its own key first, then those given with --with.
func (s Spec) Keys() []holder.Key {
	return append([]holder.Key{{Name: s.Key, Slots: s.Slots}}, s.With...)
}

// Timeout returns the timeout of one store request.
func (s Spec) Timeout() time.Duration { return cmp.Or(s.BackendTimeout, backends.DefaultTimeout) }

func (s Spec) request() backends.Request {
	owner := s.Owner
	if owner == "" {
		owner = backends.NewOwner()
	}

	return backends.Request{
		Key: s.Key, Slots: s.Slots, About: s.About,
		Owner: owner, Holder: s.Holder, Host: s.Host, PID: s.PID, TraceID: s.TraceID,
		TTL: s.TTL, HoldAtLeast: s.HoldAtLeast, LockDelay: s.LockDelay,
		RunID: s.RunID, Schedule: s.Schedule, Zone: s.Zone,
		Attempts: s.Attempts, PauseAfter: s.PauseAfter, Rerun: s.Rerun, Replace: s.Replace,
		Stoppable: !s.Script, Attachable: s.Script, AutoRenewed: s.AutoRenewed,
	}
}

func (s Spec) options() holder.Options {
	return holder.Options{
		With: s.With, Wait: s.Wait, Standby: s.Standby, CatchUp: s.CatchUp,
		Heartbeat: s.Heartbeat, Grace: s.Grace, Timeout: s.BackendTimeout, OnTerminal: s.OnTerminal,
		MayOverlap: s.ContinueIfLost,
	}
}
