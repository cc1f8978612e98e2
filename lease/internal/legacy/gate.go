package legacy

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// migratedName is the name of a marker document that is written once this store's data has been
// migrated from version 0.1.0.
const migratedName = string(storage.Migrations) + "layout"

// Gate checks one store for data from older versions, and caches the result.
type Gate struct {
	store *storage.Client

	absent   atomic.Bool // true if the store is known to have no 0.1.0 data
	upgraded atomic.Bool // Upgrade has nothing more to do

	mu   sync.Mutex
	next time.Time                      // the earliest time at which Upgrade checks again
	busy map[string]*backends.HeldError // keys that 0.1.0 jobs still hold
}

// NewGate returns the gate of a store. It does not use the network.
func NewGate(store *storage.Client) *Gate { return &Gate{store: store} }

// source returns a reader for the store's 0.1.0 data, or nil if that version did not support this
// kind of store.
func (g *Gate) source() layout0.Source { return layout0.Of(g.store.Raw, g.store.Timeouts.Request) }

// Admit checks whether data from version 0.1.0 prevents granting the lease request r, and returns
// an error if so. If nothing is left to migrate, Admit sets d.Layout.Checked so that later runs can
// skip the check.
//
// Unmigrated data is normally an error. However, version 0.2.0 may have ignored that data and
// granted leases on the key. Admit then returns only a warning, because an error would break a job
// that has been working.
func (g *Gate) Admit(ctx context.Context, d *state.Document, r backends.Request) (warning string, err error) {
	if err := doneEarly(d.Layout, r); err != nil {
		return "", err
	}
	if d.Layout.Checked {
		return "", nil
	}

	source := g.source()
	if source == nil {
		return "", nil
	}
	if _, embedded := source.(layout0.Embedded); embedded {
		return "", g.heldByOldJob(d.Key)
	}

	err = g.checkLayout(ctx, d.Key)
	if errors.Is(err, layout0.ErrUnmigrated) && d.Token > 0 {
		return g.store.Name() + ": " + err.Error(), nil
	}
	d.Layout.Checked = err == nil
	return "", err
}

// Preview is like Admit, but writes nothing to the store. It is for callers that only check whether
// the lease request r would be granted. It can still modify d in memory, because RestoreCopied may
// mark r.RunID as done.
func (g *Gate) Preview(ctx context.Context, d *state.Document, r backends.Request, at state.Moment) error {
	if err := cmp.Or(g.RequireMigrated(ctx, d), doneEarly(d.Layout, r)); err != nil {
		return err
	}
	return g.RestoreCopied(ctx, d, r, at)
}

// doneEarly returns a DoneError if version 0.1.0 has already run r's tick under a different run id.
// That version rounded the start time to the nearest tick, whereas later versions round down. For
// example, if an hourly job started at 10:40, version 0.1.0 recorded the run id 11:00, but later
// versions look for 10:00.
func doneEarly(n state.LayoutNote, r backends.Request) error {
	if n.Early.IsZero() || r.Schedule == "" || r.Rerun {
		return nil
	}

	tick, isTime := schedule.ParseTime(r.RunID)
	if !isTime || tick.After(n.Early) {
		return nil
	}
	return &backends.DoneError{Key: r.Key, RunID: r.RunID, At: n.Early}
}

func (g *Gate) heldByOldJob(key string) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if held := g.busy[key]; held != nil {
		return new(*held)
	}
	return nil
}

// RequireMigrated returns an error if the store still needs to be migrated from version 0.1.0.
// Without this check, operator commands would show a key as free while a 0.1.0 job holds it.
func (g *Gate) RequireMigrated(ctx context.Context, d *state.Document) error {
	// A key that has a fencing token is already in use in the current layout, so it needs no
	// migration check. Look for a token in the run records too, because d.Token stays 0 in a store
	// that only receives copies of records (--record).
	hadLease := func(r backends.Record) bool { return r.Token > 0 }
	if d.Layout.Checked || d.Token > 0 || d.Log.Newest(hadLease) != nil {
		return nil
	}
	return g.checkLayout(ctx, "")
}

// RequireMigratedOrUsed is like RequireMigrated, for commands that affect many keys. It accepts an
// unmigrated store that has at least one key in the current layout, because a version later than
// 0.1.0 is then already using the store.
func (g *Gate) RequireMigratedOrUsed(ctx context.Context) error {
	unmigrated := g.checkLayout(ctx, "")
	if !errors.Is(unmigrated, layout0.ErrUnmigrated) {
		return unmigrated
	}

	keys, err := g.store.ListFrom(ctx, string(storage.Keys), "", 1)
	if err != nil || len(keys) > 0 {
		return err
	}
	return unmigrated
}

// Operate calls storage.Client.Change for an operator command, after checking that the store has
// been migrated.
func (g *Gate) Operate(ctx context.Context, key string, decide storage.Decision) error {
	return g.store.Change(ctx, key, "", func(d *state.Document, at state.Moment) error {
		if err := g.RequireMigrated(ctx, d); err != nil {
			return err
		}
		return decide(d, at)
	})
}

// RequireOwnLeases returns an error if a 0.1.0 job holds key. Only that release can end the lease.
func (g *Gate) RequireOwnLeases(key string) error {
	if g.heldByOldJob(key) == nil {
		return nil
	}
	return backends.Permanent("a job of lockrun "+layout0.Release+" holds the key", "let it finish, or use the unlock command of that release")
}

// checkLayout returns layout0.ErrUnmigrated if the store has data from version 0.1.0 that requires
// "lockrun migrate".
//
// In some stores, the migration blocks version 0.1.0 only from the keys that existed at the time
// (see layout0.KeyFencer). Before granting a lease, pass its key, so that 0.1.0 is blocked from
// that key too. Otherwise pass "".
func (g *Gate) checkLayout(ctx context.Context, key string) error {
	source := g.source()
	switch source.(type) {
	case nil, layout0.Embedded, layout0.Staged:
		return nil
	}
	if g.absent.Load() {
		return nil
	}

	found, err := source.Found(ctx)
	if err != nil {
		return err
	}
	if !found {
		g.absent.Store(true)
		return nil
	}

	err = requireNote(ctx, g.store, migratedName)
	fencer, byKey := source.(layout0.KeyFencer)
	if err != nil || !byKey || key == "" {
		return err
	}

	old, err := fencer.FenceKey(ctx, key)
	if err != nil || !old.Used() {
		return err
	}
	return requireNote(ctx, g.store, mergedName("", old))
}

// requireNote returns layout0.ErrUnmigrated unless the named migration marker exists.
func requireNote(ctx context.Context, store *storage.Client, name string) error {
	items, _, err := store.Raw.Load(ctx, name)
	if err == nil && items[0].Version == "" {
		return layout0.ErrUnmigrated
	}
	return err
}

// Checks returns a failed check for "lockrun doctor" if the store needs "lockrun migrate". If the
// store cannot be read, Checks returns nothing, and leaves that error to the store's own checks.
func (g *Gate) Checks(ctx context.Context) []backends.Check {
	err := g.checkLayout(ctx, "")
	if !errors.Is(err, backends.ErrVersion) {
		return nil
	}
	return []backends.Check{diagnose.Checked(g.store.Raw, "layout", "", err)}
}

// UpgradeNow calls Upgrade if an embedded (SQLite) store has 0.1.0 data. Errors are ignored,
// because later operations report them.
func (g *Gate) UpgradeNow(ctx context.Context) {
	source := layout0.Of(g.store.Raw, g.store.Timeouts.OldLayout)
	if _, embedded := source.(layout0.Embedded); !embedded {
		return
	}

	if found, _ := source.Found(ctx); found {
		_ = g.Upgrade(ctx)
	}
}

// Upgrade migrates an embedded (SQLite) store from version 0.1.0. If the store is read-only, or if
// 0.1.0 jobs still hold keys, the migration cannot complete. Later calls then retry it, at most
// once per second.
func (g *Gate) Upgrade(ctx context.Context) error {
	if g.upgraded.Load() {
		return nil
	}
	source := g.source()
	embedded, ok := source.(layout0.Embedded)
	if !ok {
		g.upgraded.Store(true)
		return nil
	}

	found, err := source.Found(ctx)
	if err != nil {
		return err
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	m := migration{into: g.store, source: source}
	if found {
		if time.Now().Before(g.next) {
			return nil
		}
		if err := m.run(ctx); err != nil {
			return unfinished(err)
		}
	}

	g.busy, g.next = m.busy, time.Now().Add(time.Second)
	g.upgraded.Store(!found || (len(m.busy) == 0 && !embedded.Preview()))
	return nil
}

// unfinished wraps err, the cause of a failed migration, in a permanent backends.ErrVersion error
// so that it cannot be mistaken for a store outage. In an outage the caller might run the job
// anyway, even though a job started by lockrun 0.1.0 may still hold the key.
func unfinished(err error) error {
	cause := "the data of lockrun " + layout0.Release + " is not migrated yet: " + err.Error()
	return &backends.Error{Err: reword.Wrap(cause, backends.ErrVersion), Remedy: "fix that error, then run lockrun migrate", Permanent: true}
}
