package lease

import (
	"cmp"
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Record adds a run that had no release.
func (b *backend) Record(ctx context.Context, r backends.Record) error {
	if err := backends.CheckKey(r.Key); err != nil {
		return err
	}
	if r.Outcome.Refusal() {
		return b.fail("write the record", b.refusedFirst(ctx, r))
	}
	var old *backends.Record
	if r.Token != 0 {
		docs, _, err := b.documents(ctx, r.Key)
		if err == nil {
			old, err = b.recordOf(ctx, docs[0], r.Token, r.StartedAt)
		}
		if err != nil {
			return b.fail("write the record", err)
		}
	}
	output := r.Output
	if output != "" {
		r.StartedAt = cmp.Or(r.StartedAt, time.Now().UTC())
		r.Output = outputName(r)
	}
	err := b.change(ctx, r.Key, "", false, func(d *document, at moment) error {
		d.addRecord(r, old, b.keep, at)
		return nil
	})
	if err == nil {
		b.keepOutput(ctx, r, output)
		b.tidy(ctx, r.Key)
	}
	return b.fail("write the record", err)
}

// refusedFirst records a refusal of a key that may have no document yet. History finds keys by their documents.
func (b *backend) refusedFirst(ctx context.Context, r backends.Record) error {
	err := b.change(ctx, r.Key, "", false, func(d *document, at moment) error {
		r = dated(r, at)
		if d.Rev > 0 {
			return errSame
		}
		return nil
	})
	if err != nil {
		return err
	}
	return b.refused(ctx, backends.NewOwner(), r)
}
