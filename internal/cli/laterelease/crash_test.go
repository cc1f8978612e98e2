package laterelease

import (
	"cmp"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease"
)

// Each URL stands for an in-memory store. Like the real guard, the test decodes the orders and
// reopens the stores.
func TestTheGuardEndsTheLeaseInEachStore(t *testing.T) {
	const redis, other, sqlite = "redis://127.0.0.1:1", "redis://127.0.0.1:2", "sqlite:///nowhere/lockrun.db"

	for name, c := range map[string]struct {
		backends []string
		fallback string
		delay    time.Duration
		want     map[string]string // by URL: the key's reason if it has one, or else its state
	}{
		"several stores": {backends: []string{redis, other}, want: map[string]string{redis: backends.Free, other: backends.Free}},
		"a fallback": {backends: []string{sqlite}, fallback: other,
			want: map[string]string{sqlite: backends.Free, other: backends.Free}},
		"SQLite with a lock delay": {backends: []string{sqlite}, delay: time.Hour, want: map[string]string{sqlite: backends.LockDelay}},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := &config.Config{Key: "k", LockDelay: c.delay}
			for _, url := range c.backends {
				cfg.Backends = append(cfg.Backends, config.Store{URL: url})
			}
			if c.fallback != "" {
				cfg.Fallback = &config.Store{URL: c.fallback}
			}

			stores := map[string]*memory.Store{redis: memory.New(nil), other: memory.New(nil), sqlite: memory.New(nil)}
			connect := func(url string) core.Backend { return core.Of(lease.New(stores[url], backends.Options{})) }
			open := drivers.Opener(func(cfg *config.Config) (core.Backend, error) { return connect(cfg.Backends[0].URL), nil })

			spec := run.Spec{Key: "k", Slots: 1, TTL: time.Hour, LockDelay: c.delay}
			r := run.New(spec, open.Stores(cfg), boottime.Now, &run.ContextShutdown{Context: t.Context()})
			if err := r.Ask(run.Unprepared{}); err != nil {
				t.Fatal(err)
			}

			if err := ExpireLease(EncodeOrders(cfg, r.Request.Owner), open.Stores); err != nil {
				t.Fatal(err)
			}

			for url, want := range c.want {
				states, err := connect(url).Status(t.Context())
				if err != nil || len(states) != 1 || cmp.Or(states[0].Reason, states[0].State) != want {
					t.Errorf("%s has %+v, %v; want %s", url, states, err, want)
				}
			}
		})
	}
}
