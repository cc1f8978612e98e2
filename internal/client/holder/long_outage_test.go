package holder

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestALeaseOfTenMinutesOutlastsAnOutageOfFive(t *testing.T) {
	for begins := 190 * time.Second; begins < 200*time.Second; begins += time.Second { // just before a heartbeat
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			lease := mustAcquire(t, s.open(), 10*time.Minute, "")
			defer lease.Keep(Listener{})()

			time.Sleep(begins)
			s.goDown(5 * time.Minute)
			time.Sleep(5*time.Minute + 11*time.Second)

			if state := lease.State(); state != Held {
				t.Errorf("after an outage that began at %s, the lease is in state %d, want Held", begins, state)
			}
		})
	}
}
