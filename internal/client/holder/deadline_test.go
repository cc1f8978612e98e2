package holder

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// The outage lengths are those in docs/choosing.md. The worst moment for an outage to begin is just
// before a heartbeat.
func TestAJobSurvivesTheDocumentedOutageAtTheWorstMoment(t *testing.T) {
	const s = time.Second

	for _, c := range []struct{ ttl, outage, rejection time.Duration }{
		{time.Minute, 28 * s, 25 * s},
		{10 * time.Minute, 300 * s, 300 * s},
		{10 * s, 4 * s, 2 * s},
		{45 * time.Minute, 1350 * s, 1350 * s},
	} {
		for kind, length := range map[string]time.Duration{"refused": c.outage, "silent": c.outage, "password": c.rejection} {
			for range 20 { // the delays are random
				synctest.Test(t, func(t *testing.T) {
					k := keep(t, settings{TTL: c.ttl}, failingUntil(time.Now().Add(c.ttl/3+length), kind))

					advance(k.Deadlines().Stop - c.ttl/1000) // a real lease is shortened for clock drift
					if k.lastSent() == 0 {
						t.Fatalf("TTL %v: the job is stopped by an outage of %v (%s)", c.ttl, length, kind)
					}
				})
			}
		}
	}
}

// failingUntil returns a renewal function that simulates an outage of the given kind until end.
func failingUntil(end time.Time, kind string) func(context.Context, int) error {
	var throttle backoff.Throttle

	return func(ctx context.Context, _ int) error {
		switch {
		case !throttle.Allows(ctx):
			return backends.ErrLogin
		case time.Now().After(end):
			throttle = backoff.Throttle{}
			retry.Sleep(ctx, 20*time.Millisecond)
			return ctx.Err()
		case kind == "password":
			throttle.Rejected()
			return backends.ErrLogin
		case kind == "silent":
			<-ctx.Done()
		}
		return errNoResponse
	}
}
