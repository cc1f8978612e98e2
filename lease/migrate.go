package lease

import (
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/legacy"
)

// MigrateOptions configures Migrate. The zero value migrates all of the target store's own 0.1.0
// data.
type MigrateOptions struct {
	From      backends.Backend // the source of the old data; nil means the target store
	MarksOnly bool             // migrate only attempt counts and which run ids are done
	DryRun    bool             // count what would be migrated, without writing
	Progress  func(Migrated)   // called frequently with the counts so far; may be nil
}

// Migrated counts what Migrate has merged, or would merge in a dry run.
type Migrated struct {
	Found   bool // true if version 0.1.0 has used the store
	Total   int  // number of keys in the old data
	Earlier int  // number of keys that were already migrated

	Keys, Records, RunIDs int

	Ahead []backends.DoneError // future ticks that are already marked as done
}

// Migrate blocks version 0.1.0 from using a store, and merges that version's data into the current
// format without deleting it. Migrate can safely be interrupted, repeated, or run concurrently with
// jobs and other migrations. If a 0.1.0 job still holds a key, Migrate merges what it can and
// returns a *backends.HeldError. The destination backend, and o.From if it is set, must have been
// created by New.
func Migrate(ctx context.Context, into backends.Backend, o MigrateOptions) (Migrated, error) {
	b, ok := unwrap(into)
	if !ok {
		return Migrated{}, errors.ErrUnsupported
	}

	options := legacy.Options{MarksOnly: o.MarksOnly, DryRun: o.DryRun}
	if o.Progress != nil {
		options.Progress = func(c legacy.Counts) { o.Progress(Migrated(c)) }
	}
	if o.From != nil {
		from, ok := unwrap(o.From)
		if !ok {
			return Migrated{}, errors.ErrUnsupported
		}
		options.From = from.store
	}

	counts, err := b.legacy.Migrate(ctx, options)
	return Migrated(counts), err
}

// Upgrade migrates a SQLite file written by version 0.1.0, however long that takes, and does
// nothing for other stores. Calling it is optional: every operation attempts the same migration
// within its own deadline, and reports any error.
func Upgrade(ctx context.Context, backend backends.Backend) {
	if b, ok := unwrap(backend); ok {
		b.legacy.UpgradeNow(ctx)
	}
}

func (b *backend) self() *backend { return b }

func unwrap(made backends.Backend) (*backend, bool) {
	ours, ok := made.(interface{ self() *backend })
	if !ok {
		return nil, false
	}
	return ours.self(), true
}
