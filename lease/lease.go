// Package lease decides who may run a job. It is written once, for all stores. To run a function under a lock, use
// package lock instead. This one is for a program that renews its leases itself, or that reads and changes them as an
// operator does.
//
// A store (see backends.Store) only keeps small documents, and can replace one if nobody else has changed it. Each key has
// one document that decides everything about its leases. An operation reads it, applies a rule, and writes it if it is
// still the same. If not, it decides again. So nothing is ever half done: slot, token, attempt, done-mark and record
// change together, or not at all. Other documents hold the queue, requests to stop, refusals, the roster of hosts, and
// what is too old to stay in the key's.
package lease

// This package has the operations on leases, and the queue. The rest is in internal packages, each of which imports only
// those above it in this list:
//
//	state     the key's document and the rules, as pure functions
//	storage   names, reads, writes and lists documents; has the timeouts
//	archive   copies old marks out of the key's document, and finds old records
//	legacy    the data of earlier releases
//	history   status and history
//	cleanup   compacts, sweeps, prunes and forgets

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/lease/internal/cleanup"
	"github.com/lockrun/lockrun/lease/internal/history"
	"github.com/lockrun/lockrun/lease/internal/legacy"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// backend is a full.Backend over a store.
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
	_ full.Backend = (*backend)(nil)
	_ full.Lease   = (*held)(nil)
)

// New returns the backend of a store. It does not use the network. Closing the backend closes the store.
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

// KeyName is the name of a key's document in the store. None is longer than 850 bytes, since object stores allow 1024.
func KeyName(key string) string { return storage.KeyName(key) }

// Drift is how far two clocks may run apart in d.
func Drift(d time.Duration) time.Duration { return state.Drift(d) }

// initer is the backend of a store that has to be created once.
type initer struct{ *backend }

func (b *initer) Init(ctx context.Context) error {
	return b.store.Explain("create what is missing", b.store.Can.Initer.Init(ctx))
}

func (b *initer) InitPlan() string { return b.store.Can.Initer.InitPlan() }

func (b *backend) Name() string { return b.store.Name() }

// Doctor runs the store's own checks, if it has any.
func (b *backend) Doctor(ctx context.Context) []backends.Check {
	if d := b.store.Can.Doctor; d != nil {
		return append(d.Doctor(ctx), b.legacy.Checks(ctx)...)
	}
	return nil
}

// Scope implements backends.Scoped. For a store that cannot say more, it is the name.
func (b *backend) Scope(ctx context.Context) (string, error) {
	s := b.store.Can.Scoped
	if s == nil {
		return b.store.Name(), nil
	}

	scope, err := s.Scope(ctx)
	return scope, b.store.Explain("find out who shares the locks", err)
}

func (b *backend) Now(ctx context.Context) (time.Time, error) { return b.store.Now(ctx) }

func (b *backend) Close() error {
	if !b.store.Shut() {
		return nil
	}

	b.queue.leaveAll()
	return b.store.Raw.Close()
}
