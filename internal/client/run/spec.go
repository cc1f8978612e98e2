package run

import (
	"cmp"
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/full"
)

// Spec says what a run is. A field without a comment is the command's option of that name.
type Spec struct {
	Key   string
	With  []holder.Key
	Slots int
	About string

	Owner   string // "": a new one
	Holder  string
	Host    string // only shown to people, like PID
	PID     int
	TraceID string

	TTL, Heartbeat, Grace  time.Duration
	HoldAtLeast, LockDelay time.Duration

	RunID, Schedule      string
	Zone                 string // of a schedule that comes with a RunID
	Attempts, PauseAfter int
	Rerun, Replace       bool

	Wait, Standby, CatchUp, Splay time.Duration

	BackendTimeout time.Duration // 0 unless the user has chosen one, which also limits a late report
	OnUnavailable  OnUnavailable
	ContinueIfLost bool // --on-lost continue

	// Script says that another process has the job, and may renew and release the lease with its token. With AutoRenewed,
	// this process renews it too.
	Script, AutoRenewed bool

	// OnTerminal says that a person waits for the run, and is to hear of a mistake at once.
	OnTerminal bool

	// Noun is what messages call the job, like "the command".
	Noun string

	// KeepAfter is how long the job runs before its lease is looked after. A job that ends sooner costs no goroutines.
	KeepAfter time.Duration

	// AutoTTL, unless it is nil, chooses the TTL once the store is open. Heartbeat and grace follow, unless they are set.
	AutoTTL func(ctx context.Context, store full.Backend) time.Duration

	// Enclosure is nil unless this run may be part of another run's job.
	Enclosure Enclosure
}

// OnUnavailable is what a run does if a store gives no answer. A fallback needs only to be among the stores.
type OnUnavailable string

// The values are those of the option. The empty one is Fail.
const (
	Fail      OnUnavailable = "fail"
	Skip      OnUnavailable = "skip"
	RunAnyway OnUnavailable = "run"
)

// Enclosure knows the runs around a nested run.
type Enclosure interface {
	// Runs returns those that still have their leases, or nil. A pause that covers one of them does not refuse this run.
	Runs(ctx context.Context, store full.Backend) *backends.EnclosingRun

	// Blocks reports whether they leave no room in this key. To wait for it would never end.
	Blocks(ctx context.Context, store full.Backend, key holder.Key) bool
}

// Keys returns the run's own key, and then the further ones.
func (s Spec) Keys() []holder.Key {
	return append([]holder.Key{{Name: s.Key, Slots: s.Slots}}, s.With...)
}

// Timeout limits one request.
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
		Stoppable: !s.Script, Loose: s.Script, Minded: s.AutoRenewed,
	}
}

func (s Spec) options() holder.Options {
	return holder.Options{
		With: s.With, Wait: s.Wait, Standby: s.Standby, CatchUp: s.CatchUp,
		Heartbeat: s.Heartbeat, Grace: s.Grace, Timeout: s.BackendTimeout, OnTerminal: s.OnTerminal,
	}
}
