package holder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// SyncAttempt waits until the attempt that this lease counts would survive a power failure. It
// returns immediately if the stores need no sync.
//
// The lease is not being renewed yet, so the wait is limited to a tenth of the time until the job
// would be stopped, as well as to the request timeout. A sync that takes longer continues in the
// background.
func (l *Lease) SyncAttempt(ctx context.Context) error {
	syncers := l.granted.Syncers()
	if len(syncers) == 0 {
		return nil
	}

	untilStop := max(l.Deadlines().Stop-l.options.Now(), 0)
	limit := min(l.options.timeout(), untilStop/10)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	_, err := detached(ctx, 0, func(ctx context.Context) (none struct{}, _ error) {
		errs := concurrently(len(syncers), func(i int) error { return syncers[i].Sync(ctx) })
		return none, cmp.Or(errs...)
	})
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the sync did not finish within %s", limit.Round(time.Millisecond))
	}
	return err
}
