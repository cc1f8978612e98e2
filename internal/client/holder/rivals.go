package holder

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// rivalInterval is the time between two reads that look for a rival: another run that was granted
// the key because the store has lost this lease. With a long TTL, both jobs would otherwise keep
// running until the next heartbeat.
const rivalInterval = time.Minute

// watchRivals triggers a renewal whenever a rival holds one of the run's keys, because only a
// renewal may decide that the lease is lost. A lease that is merely missing waits for the next
// heartbeat, so that a job without a rival has as much time as possible to finish.
func (l *Lease) watchRivals(ctx context.Context) {
	defer panics.Catch(func(error) {}) // only the renewals report on the store

	for retry.Sleep(ctx, rivalInterval) {
		timeout, ok := l.AwaitIdle(ctx)
		if !ok {
			return
		}

		read, cancel := context.WithTimeout(besteffort.Mark(ctx), timeout)
		found := l.granted.HasRival(read)
		cancel()

		if wake := l.wake.Load(); found && wake != nil {
			(*wake)()
		}
	}
}

// HasRival reads all of the run's keys concurrently, so that an unresponsive store cannot hide a
// rival in another.
func (l *leases) HasRival(ctx context.Context) bool {
	var found atomic.Bool

	concurrently(len(l.all), func(i int) error {
		if l.all[i].HasRival(ctx) {
			found.Store(true)
		}
		return nil
	})
	return found.Load()
}

// HasRival does not read an optional store, because losing its lease never stops the job.
func (advisoryLease) HasRival(context.Context) bool { return false }

func (noLease) HasRival(context.Context) bool { return false }
