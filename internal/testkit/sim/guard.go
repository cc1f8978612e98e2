package sim

import (
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// guardRetryTime is how long the guard retries a store that is down.
const guardRetryTime = 5 * time.Second

// guard simulates the guard process, which survives if only lockrun is killed.
type guard struct {
	armed    atomic.Bool // the guard knows which lease to end
	releaser *process    // the process that ends the lease; nil until it starts
}

// outlive ends r's lease after lockrun was killed and its job is dead. The guard opens its own
// connections, which are as flaky as r's.
func (g *guard) outlive(r *run, owner string) {
	killed := r.mishap.Harm == KillLockrun && r.harmedAt == now()
	if !killed || !g.armed.Load() || r.Script {
		return
	}

	r.w.reach("a guard ends a lease")
	p := newProcess(r.w, "guard", r.host, Mishap{Flaky: r.mishap.Flaky})
	g.releaser = p

	p.launch(func(set *storeset.Set) {
		_ = set.Expire(p.ctx, r.Key, owner, guardRetryTime, r.keyNames()[1:]...) // on failure, the lease simply expires
	})
}

// endedBy returns the time by which the guard must have ended all of r's leases, or never if a
// fault may have prevented that.
func (g *guard) endedBy(r *run) time.Duration {
	if g.releaser == nil || g.releaser.faulted() || !r.granted() || r.firstFaultAt < r.harmedAt {
		return never
	}
	return g.releaser.life.to
}
