package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// AwaitIdle waits until the last renewal has succeeded and the next one is not due for a while, and returns a timeout that
// ends before it is due. A request with that timeout cannot delay a renewal, even if it hangs on a client that serves one
// request at a time. AwaitIdle returns false if ctx or the lease ends first.
func (l *Lease) AwaitIdle(ctx context.Context) (timeout time.Duration, ok bool) {
	heartbeat := l.Timing.Heartbeat
	shortestUseful := min(l.options.timeout(), heartbeat/2)

	for ctx.Err() == nil && l.State() < Lost {
		// lastSent only advances with a successful renewal, so untilDue is negative while one is in flight or being retried.
		untilDue := l.lastSent() + heartbeat - l.options.Now()
		if untilDue >= shortestUseful {
			return min(untilDue, l.options.timeout()), true
		}

		backends.Sleep(ctx, min(heartbeat/8, time.Second))
	}
	return 0, false
}
