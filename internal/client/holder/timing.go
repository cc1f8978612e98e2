package holder

import (
	"cmp"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// Defaults and limits of a lease.
const (
	DefaultTTL = time.Minute

	// MinTTL is the shortest usable lease, since a renewal takes tens of milliseconds on a busy
	// host.
	MinTTL = 100 * time.Millisecond
)

// ForTTL returns a copy of o in which an unset Heartbeat or Grace has its default for ttl.
func (o Options) ForTTL(ttl time.Duration) Options {
	o.Heartbeat = cmp.Or(o.Heartbeat, ttl/3)
	o.Grace = cmp.Or(o.Grace, core.DefaultGrace(ttl))
	return o
}

// Deadlines are instants on the clock of package boottime, which keeps running while the host is
// suspended.
type Deadlines struct {
	Stop   time.Duration // when the job must be asked to stop
	Kill   time.Duration // when the grace period ends and the job must be killed
	Expiry time.Duration // when another run may acquire the lease
}

// Timing holds the parameters from which a lease's deadlines are computed.
type Timing struct {
	TTL       time.Duration // as granted by the store
	Drift     time.Duration // subtracted from TTL, in case the host's and the store's clocks run at different rates
	Heartbeat time.Duration
	Grace     time.Duration
}

// NewTiming computes the timing of a granted lease. One heartbeat interval, the grace period for
// stopping the job and the allowance for clock drift must together fit into the TTL. If they do
// not, NewTiming shortens the grace period.
func NewTiming(g backends.Grant, o Options) Timing {
	o = o.ForTTL(g.TTL)

	t := Timing{TTL: g.TTL, Drift: g.Drift, Heartbeat: o.Heartbeat}
	t.Grace = min(o.Grace, t.TTL-t.Drift-t.Heartbeat)

	// Renew well before the Stop deadline, or even a successful renewal would be too late to keep
	// the job running.
	t.Heartbeat = min(t.Heartbeat, t.Deadlines(0).Stop*3/4)

	return t
}

// Deadlines computes the deadlines from sentAt, the time at which the last successful request was
// sent.
func (t Timing) Deadlines(sentAt time.Duration) Deadlines {
	expiry := sentAt + t.TTL - t.Drift
	kill := expiry - t.margin()

	return Deadlines{Stop: kill - t.Grace, Kill: kill, Expiry: expiry}
}

// margin returns how long before the lease expires the job must be killed. A margin is needed
// because killed processes take time to exit on a busy host.
//
// The margin is normally TTL/20, clamped to between 20 ms and one second. It is smaller if the user
// has set a grace period that takes up most of the TTL.
func (t Timing) margin() time.Duration {
	usual := min(max(t.TTL/20, 20*time.Millisecond), time.Second)
	room := (t.TTL - t.Drift - t.Grace - t.Heartbeat) / 2

	return min(usual, max(room, 0))
}
