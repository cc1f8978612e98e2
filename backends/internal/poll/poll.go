// Package poll implements watches by polling, for connections without notifications, and limits the
// cost of watches.
package poll

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// While calls unchanged until it returns false or an error, or until ctx is done. It polls
// frequently at first, for a quick handover, and slows to once a second, because a holder watches
// for as long as its job runs.
func While(ctx context.Context, unchanged func() (bool, error)) error {
	began := time.Now()

	for {
		same, err := unchanged()
		if err != nil || !same {
			return err
		}

		delay := min(max(time.Since(began)/10, 50*time.Millisecond), time.Second)
		if !retry.Sleep(ctx, delay) {
			return retry.Ended(ctx)
		}
	}
}
