package holder

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

// downUntil is a lease whose Release and Report fail with err until its store is back.
type downUntil struct {
	core.Lease
	back time.Time
	err  error
}

func (d downUntil) Release(ctx context.Context, end backends.End) error {
	if time.Now().Before(d.back) {
		return d.err
	}
	return d.Lease.Release(ctx, end)
}

func (d downUntil) Report(ctx context.Context, end backends.End, ago time.Duration) (core.Receipt, error) {
	if time.Now().Before(d.back) {
		return core.Receipt{}, d.err
	}
	return d.Lease.Report(ctx, end, ago)
}

func TestReleaseRetryLimits(t *testing.T) {
	const s = time.Second
	failure := backends.End{Outcome: backends.Failed}
	afterTERM := backends.End{Outcome: backends.Succeeded, Signal: "TERM"}

	for name, c := range map[string]struct {
		runID        string
		end          backends.End
		options      Options
		err          error
		outage, took time.Duration
	}{
		"a success is retried through an outage":       {runID: "id", end: success, outage: 7 * s, took: 7 * s},
		"a success is retried past the lease's expiry": {runID: "id", end: success, outage: 100 * s, took: 100 * s},
		"a failure is retried past the lease's expiry": {runID: "id", end: failure, outage: 100 * s, took: 100 * s},
		"the default limit is two minutes":             {runID: "id", end: success, outage: time.Hour, took: 120 * s},
		"--standby extends the limit":                  {runID: "id", end: success, options: Options{Standby: 600 * s}, outage: time.Hour, took: 600 * s},
		"--catch-up extends the limit":                 {runID: "id", end: success, options: Options{CatchUp: 900 * s}, outage: time.Hour, took: 900 * s},
		"--wait extends the limit":                     {runID: "id", end: success, options: Options{Wait: 300 * s}, outage: time.Hour, took: 300 * s},
		"an explicit timeout sets the limit":           {runID: "id", end: success, options: Options{Timeout: 3 * s}, outage: 7 * s, took: 3 * s},
		"--standby overrides an explicit timeout":      {runID: "id", end: success, options: Options{Timeout: 3 * s, Standby: s}, outage: 100 * s, took: 100 * s},
		"after a signal, the limit is the expiry":      {runID: "id", end: afterTERM, options: Options{Standby: time.Hour}, outage: time.Hour, took: 60 * s},
		"without a run id, one timeout applies":        {end: success, outage: 7 * s, took: 5 * s},
		"without a run id, throttling is retried":      {end: failure, err: httpclient.ErrThrottled, outage: 20 * s, took: 20 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			lease := mustAcquire(t, newStore().Open(), time.Minute, c.runID)
			lease.granted = downUntil{Lease: lease.granted, back: began.Add(c.outage), err: cmp.Or(c.err, errNoResponse)}

			c.options.Clock = lease.options.Clock
			lease.options = c.options

			_, err := lease.Release(t.Context(), c.end)

			if took := time.Since(began); (took-c.took).Abs() > s || (err == nil) != (c.took == c.outage) {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

func TestAReportLastsAtMostADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lease := mustAcquire(t, newStore().Open(), time.Minute, "id")
		lease.options.CatchUp = Forever

		if left := newReport(lease, success).timeLeft(); left != 24*time.Hour {
			t.Errorf("the report would last for %s", left)
		}
	})
}

func TestAFailureOutlastsAnOutageIfAStandbyWouldRepeatIt(t *testing.T) {
	for name, c := range map[string]struct {
		end      backends.End
		recorded bool
	}{
		"failed":    {backends.End{Outcome: backends.Failed}, true},
		"timed out": {backends.End{Outcome: backends.TimedOut}, true},
		"stopped":   {backends.End{Outcome: backends.Stopped}, true},
		"shut down": {backends.End{Outcome: backends.Failed, Signal: "TERM"}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			lease := mustAcquire(t, newStore().Open(), time.Minute, "tonight")
			lease.req.Standby = true
			lease.granted = downUntil{Lease: lease.granted, back: time.Now().Add(7 * time.Second), err: errNoResponse}

			if _, err := lease.Release(t.Context(), c.end); (err == nil) != c.recorded {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// slowRenewal is a lease whose renewals take three seconds to reach the store.
type slowRenewal struct{ core.Lease }

func (s slowRenewal) Renew(ctx context.Context, ttl time.Duration) error {
	time.Sleep(3 * time.Second)
	return s.Lease.Renew(context.WithoutCancel(ctx), ttl)
}

func TestAReleaseThatOvertakesTheCheckForLossIsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, open := storesOf(2)
		lease := mustAcquire(t, open(), 4*time.Second, "tonight")
		second := &lease.granted.(*leases).all[1]
		second.Lease = slowRenewal{second.Lease}

		if _, err := lease.Release(t.Context(), success); err != nil || lease.Vanished() {
			t.Errorf("got the error %v; the lease counts as vanished: %t", err, lease.Vanished())
		}
	})
}

func TestRepeatedReleaseOnSeveralStoresIsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores, open := storesOf(2)
		lease := mustAcquire(t, open(), time.Minute, "tonight")
		second := &lease.granted.(*leases).all[1]
		second.Lease = downUntil{Lease: second.Lease, back: time.Now().Add(12 * time.Second), err: errNoResponse}

		if _, err := lease.Release(t.Context(), success); err != nil {
			t.Fatal(err)
		}

		for i, store := range stores {
			if !isDone(t, store.Open(), "tonight") {
				t.Errorf("store %d has no done-mark", i)
			}
		}
	})
}
