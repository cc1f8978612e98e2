package storeset

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// swallowingStore never responds to a release that is sent before recovers.
type swallowingStore struct {
	core.Backend
	recovers time.Time
	lost     chan struct{} // one element for each release that got no response
}

func (s *swallowingStore) ReportFor(ctx context.Context, _, _ string, _ backends.End, _ time.Duration) error {
	if !time.Now().Before(s.recovers) {
		return nil
	}

	s.lost <- struct{}{}
	<-ctx.Done()
	return ctx.Err()
}

// repeatDuring repeats a release with a long lease during an outage. It returns how long that took,
// and how many requests were abandoned.
func repeatDuring(t *testing.T, outage time.Duration) (took time.Duration, lost int) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		store := &swallowingStore{recovers: began.Add(outage), lost: make(chan struct{}, 1000)}
		u := Unreleased{PendingRelease: holder.PendingRelease{Until: 10 * time.Minute}, Key: "k"}

		set := New(Opened(Backend, store))
		set.Timeout = u.Timeout(backends.DefaultTimeout)
		testutil.Check(t, set.RepeatRelease(t.Context(), u, func() time.Duration { return time.Since(began) }))
		took, lost = time.Since(began), len(store.lost)
	})
	return took, lost
}

// A container ends a minute after its job, and lockrun's own attempt has used part of that time.
func TestALostRepetitionLeavesTimeForAnother(t *testing.T) {
	if took, _ := repeatDuring(t, 10*time.Second); took > time.Minute-2*backends.DefaultTimeout {
		t.Errorf("the release took %s", took)
	}
}

// MySQL blocks a host after 100 abandoned connections, and all jobs behind a proxy are one host.
func TestALongStallAbandonsFewRepetitions(t *testing.T) {
	if _, lost := repeatDuring(t, 2*time.Minute); lost > 3 {
		t.Errorf("%d requests were abandoned", lost)
	}
}
