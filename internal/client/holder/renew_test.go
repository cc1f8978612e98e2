package holder

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Nothing calls State during the renewal, so the renewal itself must detect that the lease has
// expired.
func TestAnAnswerAfterTheExpiryExtendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := keep(t, longLease(), func(context.Context, int) error {
			time.Sleep(31 * time.Minute)
			return nil
		})

		pass(46*time.Minute + time.Second)
		b.wantStates(t, Lost)
		b.wantReported(t, 0, 1)
	})
}
