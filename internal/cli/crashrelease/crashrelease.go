// Package crashrelease lets the guard process end the lease of a killed lockrun, after the guard
// has verified that all of the job's processes are dead.
package crashrelease

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
)

// expireTimeout is how long the guard retries an unavailable store.
const expireTimeout = 5 * time.Second

// orders holds what the guard needs to end the lease of a killed lockrun. The stores are resolved
// when the run starts, so later edits of the configuration files have no effect, except for a new
// password.
type orders struct {
	Key, Owner       string
	With             []string
	Backends         []config.Store
	Record, Fallback *config.Store
	Keep             backends.Keep
	HasLockDelay     bool
}

// EncodeOrders returns the orders for a run's guard, or "" if no store needs to be notified of a
// crash.
func EncodeOrders(cfg *config.Config, set *storeset.Set, owner string) string {
	o := orders{
		Key: cfg.Key, Owner: owner, With: holder.Names(cfg.With), HasLockDelay: cfg.LockDelay > 0,
		Backends: cfg.Backends, Record: cfg.Record, Fallback: cfg.Fallback, Keep: cfg.Keep,
	}
	if !slices.ContainsFunc(set.With(storeset.Leases), o.needsExpire) {
		return ""
	}

	encoded, _ := json.Marshal(o) // cannot fail for these field types
	return string(encoded)
}

// needsExpire reports whether m must be notified of a crash. SQLite detects by itself that lockrun
// and the guard have released their file, but not when they did so, and a lock delay is counted
// from that time.
func (o orders) needsExpire(m *storeset.Member) bool {
	return o.HasLockDelay || !strings.HasPrefix(m.Shown, "sqlite")
}

// ExpireLease carries out the orders from [EncodeOrders]. The guard calls it after lockrun and all
// of the job's processes have died. stores returns the stores of a configuration.
func ExpireLease(encoded string, stores func(*config.Config) *storeset.Set) error {
	var o orders
	if err := json.Unmarshal([]byte(encoded), &o); err != nil {
		return err
	}

	set := stores(&config.Config{
		Backends: o.Backends, Record: o.Record, Fallback: o.Fallback,
		Keep: o.Keep, KeepLayout: true, BackendTimeout: expireTimeout,
	})
	defer set.Close()

	set.Members = slices.DeleteFunc(set.Members, func(m *storeset.Member) bool { return !o.needsExpire(m) })
	return set.Expire(context.Background(), o.Key, o.Owner, expireTimeout, o.With...)
}
