package lease

import (
	"testing"

	"github.com/lockrun/lockrun/lease/internal/state"
)

// The payer's job may have started, so the owner of a later lost grant must not pass the queue.
func TestAWaiterStillAwaitsALostLeaseThatWouldHaveExpired(t *testing.T) {
	s := sighting{
		unreported: []state.Slot{{Owner: "payer"}},
		leases:     []seenLease{{Slot: state.Slot{Owner: "later"}, expiryDeadline: 1}},
	}
	if got := s.awaited(&state.Document{}); got != "*" {
		t.Errorf("the waiter awaits %q, want several owners", got)
	}
}
