package lease

import (
	"cmp"
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Record adds r to the history without releasing a lease. A successful record also marks its run id
// as done.
func (b *backend) Record(ctx context.Context, r backends.Record) error {
	if err := backends.CheckKey(r.Key); err != nil {
		return err
	}
	if r.Outcome.Note() {
		// This record describes an event such as a pause, not a run. Write it to the audit log,
		// because the key's history holds only runs.
		return b.RecordAct(ctx, r)
	}
	if r.Outcome.Refusal() {
		return b.store.Explain("write the record", b.recordRefusal(ctx, r))
	}

	old, err := b.earlierRecord(ctx, r)
	if err != nil {
		return b.store.Explain("write the record", err)
	}

	output := r.Output
	if output != "" {
		r.StartedAt = cmp.Or(r.StartedAt, time.Now().UTC())
		r.Output = storage.OutputName(r)
		if old != nil {
			r.Output = cmp.Or(old.Output, r.Output) // a resent record can have another end time
		}
	}

	var d *state.Document
	var at state.Moment
	err = b.store.Change(ctx, r.Key, "", func(current *state.Document, now state.Moment) error {
		d, at = current, now
		d.AddRecord(r, old, b.store.Settings, at)
		return nil
	})
	if err == nil {
		b.store.SaveOutput(ctx, r.Key, r.Output, output)
		b.cleaner.AfterRecord(ctx, d, at)
	}
	return b.store.Explain("write the record", err)
}

// earlierRecord returns the existing record with the same token as r, or nil.
func (b *backend) earlierRecord(ctx context.Context, r backends.Record) (*backends.Record, error) {
	if r.Token == 0 {
		return nil, nil
	}

	v, err := b.store.Read(ctx, r.Key, "")
	if err != nil {
		return nil, err
	}
	d, err := state.Decode(r.Key, v.Items[0].Data)
	if err != nil {
		return nil, err
	}

	return archive.FindRecord(ctx, b.store, d, d.Log.Next, r.StartedAt, func(old backends.Record) bool { return old.Token == r.Token })
}

// recordRefusal records a refused run. It creates the key's document if necessary, because history
// queries only find keys that have one.
func (b *backend) recordRefusal(ctx context.Context, r backends.Record) error {
	var d *state.Document
	err := b.store.Change(ctx, r.Key, "", func(current *state.Document, at state.Moment) error {
		d, r = current, state.Dated(r, at)
		d.AdoptRetention(b.store.Settings, at)

		if r.Outcome == backends.Unavailable {
			d.Log.LastUnavailable = &r
		} else if !d.Gone() {
			return storage.ErrUnchanged
		}
		return nil
	})
	if err != nil {
		return err
	}

	return b.cleaner.RecordRefusal(ctx, d, backends.NewOwner(), r)
}
