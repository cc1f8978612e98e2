// Package crashrelease lets the guard end the lease of a lockrun that was killed, once it has seen the whole job die.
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

// expireTimeout is how long the guard tries a store that is down.
const expireTimeout = 5 * time.Second

// orders are what the guard needs to end the lease of a killed lockrun. They have the stores as they were resolved at the
// start, so only a new password in the config files matters.
type orders struct {
	Key, Owner       string
	With             []string
	Backends         []config.Store
	Record, Fallback *config.Store
	Keep             backends.Keep
	HasLockDelay     bool
}

// Of returns the encoded orders for the guard of a run, or "" if it needs none.
func Of(cfg *config.Config, set *storeset.Set, owner string) string {
	o := orders{
		Key: cfg.Key, Owner: owner, With: holder.Names(cfg.With), HasLockDelay: cfg.LockDelay > 0,
		Backends: cfg.Backends, Record: cfg.Record, Fallback: cfg.Fallback, Keep: cfg.Keep,
	}
	if !slices.ContainsFunc(set.With(storeset.Leases), o.needsExpire) {
		return ""
	}

	encoded, _ := json.Marshal(o) // it has only strings and numbers
	return string(encoded)
}

// needsExpire reports whether a store has to be told of a crash. SQLite sees by itself that lockrun and the guard have
// let go of their file. But it cannot see when they did, which a lock delay counts from.
func (o orders) needsExpire(m *storeset.Member) bool {
	return o.HasLockDelay || !strings.HasPrefix(m.Shown, "sqlite")
}

// Follow is the main function of a guard that has seen lockrun and the whole job die. stores finds those of a configuration.
func Follow(encoded string, stores func(*config.Config) *storeset.Set) error {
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
