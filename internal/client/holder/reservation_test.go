package holder

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// collision is a standby that meets another host's provisional lease for its run id.
type collision struct {
	t       *testing.T
	server  *server // the store of the provisional lease
	standby *acquisition

	other backends.Request
	store core.Backend // the other host's client
	lease backends.Lease
}

const shortWait, standbyPeriod = 3 * time.Second, 3 * time.Minute

func collide(t *testing.T, combine func(core.Backend) core.Backend) *collision {
	c := &collision{t: t, server: newServer()}
	c.store = c.server.open()

	c.other = newAcquisition(c.store, time.Minute, 0).Request
	c.other.RunID, c.other.Provisional = "1", time.Minute
	c.lease = testutil.Must(c.store.Acquire(t.Context(), core.Plain(c.other)))

	c.standby = runWith(c.server, shortWait, "k", "shop")
	c.standby.Backend = combine(c.standby.Backend)
	c.standby.Request.RunID, c.standby.Standby = "1", standbyPeriod
	return c
}

// waited runs the standby, and returns when it gave up. meanwhile is called after the first refusal,
// so the standby cannot read any of the intermediate states.
func (c *collision) waited(meanwhile ...func()) (time.Duration, error) {
	var once sync.Once
	c.standby.OnBusy = func(context.Context, *backends.HeldError) {
		once.Do(func() {
			for _, do := range meanwhile {
				do()
			}
		})
	}

	began := time.Now()
	_, err := c.standby.Acquire(c.t.Context())
	return time.Since(began), err
}

func (c *collision) withdraw() { testutil.Check(c.t, c.store.Abandon(c.t.Context(), c.other)) }

func (c *collision) startAndInterrupt() {
	testutil.Check(c.t, c.lease.Renew(c.t.Context(), time.Minute))
	testutil.Check(c.t, c.lease.Release(c.t.Context(), backends.End{Outcome: backends.Failed, Signal: "SIGTERM"}))
}

func (c *collision) occupy(key string) func() {
	return func() {
		r := newAcquisition(c.store, 2*standbyPeriod, 0).Request
		r.Key, r.Replace = key, true // overtake the standby, which is already queued
		testutil.Must(c.store.Acquire(c.t.Context(), core.Plain(r)))
	}
}

func oneStore(b core.Backend) core.Backend { return b }

func TestStandbyAppliesOnlyIfTheProvisionalLeaseWasConfirmed(t *testing.T) {
	for name, combine := range map[string]func(core.Backend) core.Backend{
		"one store":        oneStore,
		"the first store":  func(b core.Backend) core.Backend { return Combine(b, newServer().open()) },
		"the second store": func(b core.Backend) core.Backend { return Combine(newServer().open(), b) },
		"the fallback":     func(b core.Backend) core.Backend { return Combine(newServer().open(), Advisory(b, "", func(error) {})) },
	} {
		for _, busy := range []string{"shop", "k"} {
			for want, end := range map[time.Duration]func(*collision){shortWait: (*collision).withdraw, standbyPeriod: (*collision).startAndInterrupt} {
				synctest.Test(t, func(t *testing.T) {
					c := collide(t, combine)

					got, err := c.waited(func() { end(c) }, c.occupy(busy))
					if !errors.As(err, new(*backends.HeldError)) || got < want || got > want+2*time.Second {
						t.Errorf("%s, with %s busy: the run ends after %v with %v, want a refusal after %v", name, busy, got, err, want)
					}
				})
			}
		}
	}
}

func TestAStandbyOutwaitsAnOutageThatHidesWhetherItsTickHasStarted(t *testing.T) {
	for _, continues := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := collide(t, oneStore)
			c.standby.Continues = continues

			const outage = 2 * time.Minute
			if got, err := c.waited(c.startAndInterrupt, func() { c.server.goDown(outage) }); err != nil || got < outage {
				t.Errorf("continues: %v: the run ends after %v with %v, want a takeover after the outage", continues, got, err)
			}
		})
	}
}

func TestAPauseInAnotherStoreDoesNotEndTheWaitWhileTheResultIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		second := newServer()
		c := collide(t, func(b core.Backend) core.Backend { return Combine(b, second.open()) })
		c.standby.Others = []core.Backend{second.open()}

		const pause = 2 * time.Minute
		got, err := c.waited(c.startAndInterrupt, func() {
			testutil.Check(t, second.open().Pause(t.Context(), "shop", backends.Pause{For: pause}))
			c.server.goDown(pause / 2)
		})
		if err != nil || got < pause {
			t.Errorf("the run ends after %v with %v, want a takeover after the pause", got, err)
		}
	})
}

func TestAWithdrawnLeaseDoesNotLengthenTheWaitForAnotherStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		second := newServer()
		c := collide(t, func(b core.Backend) core.Backend { return Combine(b, second.open()) })

		got, err := c.waited(c.withdraw, func() { second.goDown(2 * standbyPeriod) })
		if !isUnanswered(err) || got > shortWait+2*backends.DefaultTimeout {
			t.Errorf("the run ends after %v with %v, want an outage after about %v", got, err, shortWait)
		}
	})
}
