package holder

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Even if a host's clock is slow by the maximum drift, its job must be dead before the store can
// grant the lease to another host.
func TestEachDeadlineAllowsForDrift(t *testing.T) {
	const sent, drift = time.Hour, 3 * time.Second
	got := NewTiming(backends.Grant{TTL: time.Minute, Drift: drift}, Options{}).Deadlines(sent)

	want := Deadlines{Stop: sent + 46*time.Second, Kill: sent + 56*time.Second, Expiry: sent + 57*time.Second}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
