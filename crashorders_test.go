package main

import (
	"cmp"
	"encoding/json"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/full"
)

// Each URL stands for a memory store. The guard gets the orders as text, and opens the stores anew.
func TestTheGuardEndsTheLeaseInEachStoreThatNeedsIt(t *testing.T) {
	const redis, other, sqlite = "redis://127.0.0.1:1", "redis://127.0.0.1:2", "sqlite:///nowhere/lockrun.db"

	for name, c := range map[string]struct {
		options string
		want    map[string]string // the state of the key, or the reason for it
	}{
		"several stores": {"-b " + redis + " -b " + other, map[string]string{redis: backends.Free, other: backends.Free}},
		"a fallback": {"-b " + sqlite + " --on-unavailable fallback --fallback " + other,
			map[string]string{sqlite: backends.Held, other: backends.Free}},
		"SQLite with a lock delay": {"-b " + sqlite + " --lock-delay 1h", map[string]string{sqlite: backends.LockDelay}},
	} {
		t.Run(name, func(t *testing.T) {
			stores := map[string]*sharedMemory{}
			for url := range c.want {
				stores[url], _ = withClock(time.Now)
			}
			open := func(cfg *config.Config) (full.Backend, error) { return stores[cfg.Backends[0].Shown()].Open(), nil }

			run := holding(t, open, c.options)

			var orders crashOrders
			if err := json.Unmarshal([]byte(crashOrdersOf(run.cfg, run.set, run.req.Owner)), &orders); err != nil {
				t.Fatal("the guard has no orders:", err)
			}
			if err := orders.expire(open); err != nil {
				t.Fatal(err)
			}

			for url, want := range c.want {
				states := must(stores[url].Open().Status(t.Context()))
				if len(states) != 1 || cmp.Or(states[0].Reason, states[0].State) != want {
					t.Errorf("%s has %+v, want %s", url, states, want)
				}
			}
		})
	}
}
