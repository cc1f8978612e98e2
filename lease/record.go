package lease

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Record adds a run that had no release. A success marks its run id as done.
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

	var d *document
	var at moment
	err := b.change(ctx, r.Key, "", false, func(current *document, now moment) error {
		d, at = current, now
		d.addRecord(r, old, b.settings, at)
		return nil
	})
	if err == nil {
		b.keepOutput(ctx, r, output)
		b.tidy(ctx, d, at)
	}
	return b.fail("write the record", err)
}

// refusedFirst records a refusal of a key that may have no document yet. History finds keys by their documents.
func (b *backend) refusedFirst(ctx context.Context, r backends.Record) error {
	var d *document
	err := b.change(ctx, r.Key, "", false, func(current *document, at moment) error {
		d, r = current, dated(r, at)
		d.adopt(b.settings, at)

		if r.Outcome == backends.Unavailable {
			d.Log.Unanswered = &r
		} else if !d.gone() {
			return errSame
		}
		return nil
	})
	if err != nil {
		return err
	}

	return b.refused(ctx, d, backends.NewOwner(), r)
}

// restoreCopied finds the success of a run id among the records that an older release copied here without a done-mark.
// The current tick of a schedule would be among the newest, so no page is read for it.
func (b *backend) restoreCopied(ctx context.Context, d *document, r backends.Request, at moment) error {
	if _, known := d.Runs[r.RunID]; known || r.RunID == "" {
		return nil
	}

	copied := func(rec backends.Record) bool { return rec.Backend != "" }
	if d.Log.newest(copied) == nil {
		return nil
	}

	all := parsePage([]byte(strings.Join(d.Log.recent, "\n")))
	if d.Log.Good != nil {
		all = append(all, *d.Log.Good)
	}

	if r.Schedule == "" {
		d.Log.noteUnmarked()
		end := min(*d.Log.Unmarked, d.Log.Next)
		pages, err := b.load(ctx, pageRange(d.Key, max(d.Log.First, end-most), end)...)
		if err != nil {
			return err
		}
		all = append(all, records(pages.items)...)
	}

	for _, rec := range all {
		mark := run{Rev: d.Rev, At: rec.EndedAt, Done: rec.EndedAt, Schedule: rec.Schedule, Zone: rec.Zone}
		if copied(rec) && rec.RunID == r.RunID && rec.Outcome == backends.Succeeded && d.counts(mark, d.keep(b.settings), at) {
			d.restore(r.RunID, mark)
		}
	}
	return nil
}
