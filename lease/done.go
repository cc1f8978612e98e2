package lease

import (
	"cmp"
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/replication"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// MarkDone implements core.Backend.
func (b *backend) MarkDone(ctx context.Context, mark backends.Record) error {
	if err := cmp.Or(backends.CheckKey(mark.Key), backends.CheckRunID(mark.RunID)); err != nil {
		return err
	}

	ctx = replication.Track(ctx)

	var already error // the refusal to return once the earlier success has been confirmed
	var d *state.Document
	var at state.Moment
	err := b.store.Change(ctx, mark.Key, mark.RunID, func(current *state.Document, now state.Moment) error {
		d, at, already = current, now, nil

		sentBefore := d.Log.Newest(func(r backends.Record) bool { return r.Owner == mark.Owner }) != nil
		if sentBefore { // an earlier request succeeded, but its response was lost
			return confirmFound(ctx, &mark)
		}

		if err := b.legacy.Preview(ctx, d, backends.Request{Key: mark.Key, RunID: mark.RunID, Schedule: mark.Schedule}, at); err != nil {
			return err
		}

		err := d.MarkDone(mark, b.store.Settings, at)
		if errors.As(err, new(*backends.DoneError)) && !d.Gone() {
			already = err
			return confirmFound(ctx, &mark)
		}
		return err
	})
	err = cmp.Or(err, already)

	if s := b.store.Can.Syncer; s != nil && err == nil { // the change must survive a power failure
		err = s.Sync(ctx)
	}
	if err == nil {
		b.cleaner.AfterRecord(ctx, d, at)
	}
	return b.store.Explain("mark a run as done", err)
}
