package holder

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// These tests check that an operation on a combined backend reaches every store.

func TestUnlockFreesTheRunsLeaseInEveryStore(t *testing.T) {
	stores, open := storesOf(3)
	hold(t, open(), time.Hour)

	if broken, err := open().Break(t.Context(), "k", 0, "the test"); err != nil || len(broken) != 1 {
		t.Fatalf("Break returned %+v, %v; want one lease", broken, err)
	}
	wantAllFree(t, stores)
}

// fixedStatus is a store whose Status always returns slots.
type fixedStatus struct {
	core.Backend
	slots []backends.State
}

func (f fixedStatus) Status(context.Context, ...string) ([]backends.State, error) {
	return f.slots, nil
}

// Both the host and the PID must match, or an unlock could break another run's lease.
func TestLeaseWithoutAnOwnerIsIdentifiedByHostAndPID(t *testing.T) {
	store := fixedStatus{Backend: newStore().Open(), slots: []backends.State{
		{State: backends.Held, Host: "web-2", PID: 7, Token: 1},
		{State: backends.Held, Host: "web-1", PID: 8, Token: 2},
		{State: backends.Held, Host: "web-1", PID: 7, Token: 3},
	}}

	if token, err := tokenIn(t.Context(), store, backends.State{Host: "web-1", PID: 7}); token != 3 {
		t.Errorf("tokenIn returned %d, %v; want 3", token, err)
	}
	if token, err := tokenIn(t.Context(), store, backends.State{Host: "web-3", PID: 7}); !errors.Is(err, backends.ErrLost) {
		t.Errorf("for a run without a lease in the store, tokenIn returned %d, %v; want ErrLost", token, err)
	}
}

// drifting is a lease with a custom allowance for clock drift, as a third-party backend may grant.
type drifting struct {
	core.Lease
	drift time.Duration
}

func (d drifting) Grant() backends.Grant { return backends.Grant{TTL: time.Minute, Drift: d.drift} }

func TestLargestDriftSetsTheDeadline(t *testing.T) {
	all := hold(t, Combine(newStore().Open(), newStore().Open(), newStore().Open()), time.Minute).(*leases)
	for i, drift := range []time.Duration{time.Second, 9 * time.Second, 2 * time.Second} {
		all.all[i].Lease = drifting{Lease: all.all[i].Lease, drift: drift}
	}

	if expiry := NewTiming(all.Grant(), Options{}).Deadlines(0).Expiry; expiry != 51*time.Second {
		t.Errorf("the lease counts as expired after %v", expiry)
	}
}

// A standby in reserve closes its idle connections between polls, so that a large fleet does not
// exhaust a database's connection limit.
func TestCloseIdleConnectionsReachesEveryStore(t *testing.T) {
	var links []*dialled
	var stores []core.Backend
	for range 2 {
		l, _ := newServer().connect()
		d := &dialled{link: l}
		d.connected.Store(true)

		links = append(links, d)
		stores = append(stores, core.Of(lease.New(d, backends.Options{})))
	}

	Combine(stores...).CloseIdleConnections()

	for i, l := range links {
		if l.connected.Load() {
			t.Errorf("store %d is still connected", i)
		}
	}
}
