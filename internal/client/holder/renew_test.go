package holder

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Nothing calls State during the renewal, so the renewal itself must detect that the lease has
// expired.
func TestResponseAfterExpiryDoesNotExtendTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keep(t, longLease(), func(context.Context, int) error {
			time.Sleep(31 * time.Minute)
			return nil
		})

		advance(46*time.Minute + time.Second)
		k.wantStates(t, Lost)
		k.wantReported(t, 0, 1)
	})
}
