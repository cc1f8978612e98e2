package lease

import (
	"cmp"
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// MarkDone implements core.Backend.
func (b *backend) MarkDone(ctx context.Context, mark backends.Record) error {
	if err := cmp.Or(backends.CheckKey(mark.Key), backends.CheckRunID(mark.RunID)); err != nil {
		return err
	}

	var d *state.Document
	var at state.Moment
	err := b.store.Change(ctx, mark.Key, mark.RunID, func(current *state.Document, now state.Moment) error {
		d, at = current, now

		sentBefore := d.Log.Newest(func(r backends.Record) bool { return r.Owner == mark.Owner }) != nil
		if sentBefore { // an earlier request succeeded, but its response was lost
			return storage.ErrUnchanged
		}

		if err := b.legacy.Preview(ctx, d, backends.Request{Key: mark.Key, RunID: mark.RunID, Schedule: mark.Schedule}, at); err != nil {
			return err
		}
		return d.MarkDone(mark, b.store.Settings, at)
	})

	if s := b.store.Can.Syncer; s != nil && err == nil { // the change must survive a power failure
		err = s.Sync(ctx)
	}
	if err == nil {
		b.cleaner.AfterRecord(ctx, d, at)
	}
	return b.store.Explain("mark a run as done", err)
}
