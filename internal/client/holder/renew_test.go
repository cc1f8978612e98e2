package holder

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Nobody asks for the state meanwhile, so only the renewal itself can notice that the lease has run out.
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
