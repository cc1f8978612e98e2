package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// AwaitIdle waits until the caller can send a request without delaying a lease renewal, even on a
// client that serves one request at a time. It returns when the last renewal has succeeded and the
// next is not due soon. The request must use the returned timeout, so that it ends before the next
// renewal. ok is false if ctx or the lease ends first.
func (l *Lease) AwaitIdle(ctx context.Context) (timeout time.Duration, ok bool) {
	heartbeat := l.Timing.Heartbeat
	shortestUseful := min(l.options.timeout(), heartbeat/2)

	for ctx.Err() == nil && l.State() < Lost {
		// untilDue is the time until the next renewal is due. It is negative while a renewal is in
		// flight or being retried, because lastSent changes only when a renewal succeeds.
		untilDue := l.lastSent() + heartbeat - l.options.Now()
		if untilDue >= shortestUseful {
			return min(untilDue, l.options.timeout()), true
		}

		retry.Sleep(ctx, min(heartbeat/8, time.Second))
	}
	return 0, false
}
