// Package boottime is the one clock by which a lease's deadline is judged: time since the host was started, going on
// while it is suspended, never set by anybody. Go's own monotonic clock stops in suspend (golang/go#24595), so a laptop
// that wakes up would believe that its lease is still good.
package boottime

import (
	"sync"
	"time"
)

// Now is the time since the host was started. It may be called at any time and by any goroutine, and costs one system
// call. Time spent suspended is missing unless CountsSuspend.
func Now() time.Duration {
	if simulated != nil {
		return simulated()
	}
	return now()
}

// CountsSuspend is false on FreeBSD, and in a sandbox that refuses Linux's boot clock.
func CountsSuspend() bool { return countsSuspend() }

// BootID is a random name of this boot: two readings differ if and only if the host was restarted in between. It is
// empty where the system has none.
var BootID = sync.OnceValue(readBootID)

var simulated func() time.Duration

// Simulate replaces the clock. Call it before the first reading.
func Simulate(clock func() time.Duration) { simulated = clock }
