// Package lease implements lockrun's lease protocol for all stores. It is intended for programs
// that renew leases themselves or administer them. To run a function under a lock, use package lock
// instead.
//
// A store (see backends.Store) only has to provide compare-and-swap on small documents. Each key
// has one document that holds all of its lease state. An operation reads the document, modifies it,
// and writes it back conditionally, retrying on conflict. The slot, fencing token, attempt count
// and run result therefore change atomically. Separate documents hold the queue, stop requests,
// refusals, the host roster and archived data.
package lease

// This package contains the lease operations and the queue. Everything else is in internal
// packages, each of which may import only those listed before it:
//
//	state     the key's document and its rules, as pure functions
//	storage   document names, store requests and timeouts
//	archive   run states and records that have left the key's document
//	legacy    data written by older versions
//	history   status and history queries
//	cleanup   compaction, pruning and removal of keys

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/cleanup"
	"github.com/lockrun/lockrun/lease/internal/history"
	"github.com/lockrun/lockrun/lease/internal/legacy"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// backend implements core.Backend on top of a backends.Store.
type backend struct {
	store   *storage.Client
	legacy  *legacy.Gate
	cleaner *cleanup.Cleaner
	reports *history.Reports
	owners  *owners
	queue   *queue
	spare   spare

	rosters
	journal
}

var (
	_ core.Backend = (*backend)(nil)
	_ core.Lease   = (*held)(nil)
)

// New returns the backend of a store. It does not use the network. Closing the backend closes the
// store.
func New(s backends.Store, o backends.Options) backends.Backend { return newBackend(s, o).Public() }

func newBackend(s backends.Store, o backends.Options) *backend {
	store := storage.New(s, o)
	b := &backend{store: store, legacy: legacy.NewGate(store), owners: newOwners(store), queue: newQueue(store)}
	b.spare.options = o
	b.journal = journal{client: store}
	b.reports = history.New(store, b.legacy)
	b.rosters = rosters{client: store, history: b.reports}
	b.cleaner = cleanup.New(store, b.legacy, b.queue.inUse, b.rosters.updateRoster)

	store.BeforeRead = b.legacy.Upgrade
	store.Owns = b.owners.has

	return b
}

// Drift returns the maximum assumed drift between two clocks over the duration d.
func Drift(d time.Duration) time.Duration { return state.Drift(d) }

// initer is the backend for a store that requires one-time initialisation.
type initer struct{ *backend }

func (b *initer) Init(ctx context.Context) error {
	return b.store.Explain("initialise the store", b.store.Can.Initer.Init(ctx))
}

func (b *initer) InitPlan() string { return b.store.Can.Initer.InitPlan() }

// InitWarning returns the store's warning about a recommended setting that Init could not apply,
// or "".
func (b *initer) InitWarning() string {
	if s, ok := b.store.Can.Initer.(interface{ InitWarning() string }); ok {
		return s.InitWarning()
	}
	return ""
}

func (b *backend) Name() string { return b.store.Name() }

// Absence implements core.Backend.
func (b *backend) Absence() error {
	if s, ok := b.store.Raw.(interface{ Absence() error }); ok {
		return s.Absence()
	}
	return nil
}

// Doctor runs the store's own checks, if it has any.
func (b *backend) Doctor(ctx context.Context) []backends.Check {
	if d := b.store.Can.Doctor; d != nil {
		return append(d.Doctor(ctx), b.legacy.Checks(ctx)...)
	}
	return nil
}

// Scope implements backends.Scoped. It returns the store's name if the store does not implement
// that interface.
func (b *backend) Scope(ctx context.Context) (string, error) {
	s := b.store.Can.Scoped
	if s == nil {
		return b.store.Name(), nil
	}

	scope, err := s.Scope(ctx)
	return scope, b.store.Explain("determine the lock namespace", err)
}

func (b *backend) Now(ctx context.Context) (time.Time, error) { return b.store.Now(ctx) }

func (b *backend) Close() error {
	if !b.store.Shut() {
		return nil
	}

	b.queue.leaveAll()
	return b.store.Raw.Close()
}
