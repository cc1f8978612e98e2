// Package boottime provides the clock for all lease deadlines: the time since boot, which includes
// suspend and cannot be set. Go's monotonic clock stops during suspend (golang/go#24595), so a
// laptop that resumes would treat an expired lease as valid.
package boottime

import (
	"sync"
	"time"
)

// Now returns the time since boot, which includes suspend only if [CountsSuspend] is true. It costs
// one system call, and may be called at any time from any goroutine.
func Now() time.Duration {
	if simulated != nil {
		return simulated()
	}
	return now()
}

// CountsSuspend reports whether [Now] includes time spent suspended. It is false on FreeBSD, and in
// a Linux sandbox that denies CLOCK_BOOTTIME.
func CountsSuspend() bool { return countsSuspend() }

// BootID returns a random identifier that changes if and only if the host reboots, or "" if the
// system provides none.
var BootID = sync.OnceValue(readBootID)

var simulated func() time.Duration

// Simulate replaces the clock. Call it before the first call to Now.
func Simulate(clock func() time.Duration) { simulated = clock }
