package storage

import (
	"context"
	"time"
)

// Timeouts holds the time limits for store requests.
//
// Long operations, such as waiting, reporting, cleanup and migration, have no overall limit.
// Instead, Request limits each of their requests. Optional work, mostly done while a run exits, has
// its own short limits.
//
// These limits do not apply to acquiring, renewing or releasing a lease. The holder derives those
// deadlines from the lease.
type Timeouts struct {
	Request   time.Duration // one request or document update; set by --backend-timeout
	Listing   time.Duration // a full, unpaginated directory listing, which could hang if a response is lost
	Liveness  time.Duration // the interval between health probes during a full listing
	ForgetRun time.Duration // erasing a run id's state from the key's document and the archive
	StopWatch time.Duration // one watch for a stop request, in case the connection has silently died

	Refusal   time.Duration // recording a refusal
	Roster    time.Duration // updating a key's host roster
	Output    time.Duration // saving a run's output
	Leave     time.Duration // deleting a queue entry; on timeout, the entry is left to expire
	Takeover  time.Duration // cleaning up after a crash, before the job starts
	OldLayout time.Duration // the initial check for 0.1.0 data; short, to avoid waiting twice for a locked file
}

func timeoutsFor(request time.Duration) Timeouts {
	return Timeouts{
		Request:   request,
		Listing:   100 * request,
		Liveness:  request / 10,
		ForgetRun: 4 * request,
		StopWatch: 20 * time.Second,

		Refusal:   500 * time.Millisecond,
		Roster:    min(request, 2*time.Second),
		Output:    time.Second,
		Leave:     700 * time.Millisecond,
		Takeover:  time.Second,
		OldLayout: 200 * time.Millisecond,
	}
}

// lingerTime is how long a request may continue after cancellation: about one slow round trip.
const lingerTime = 300 * time.Millisecond

// Lingering returns a context that lets a write continue for lingerTime after ctx is cancelled, but
// not past ctx's deadline. Interrupting the write would break the connection. The store might still
// apply the write, and after SIGTERM there is no time to reconnect and undo it.
func Lingering(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		return ctx, func() {}
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(time.Hour)
	}
	longer, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(lingerTime, cancel) })
	return longer, func() { stop(); cancel() }
}
