package cleanup

import (
	"bytes"
	"context"
	"path"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/jitter"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Each refusal is written as a separate document, so that concurrently refused runs do not conflict
// with each other or with the holder. Refusals are later combined into packs. A pack has one record
// per line, and is named after its newest refusal.

// packSize is the number of refusal records that are combined into one document.
const packSize = 32

// RecordRefusal adds a refused run to the key's history, and occasionally cleans up old refusal
// records. It cannot rely on the usual cleanup after a lease is released, because a paused key
// grants no leases.
func (c *Cleaner) RecordRefusal(ctx context.Context, d *state.Document, owner string, rec backends.Record) error {
	v, err := c.writeRefusal(ctx, d, owner, rec)
	if err != nil || jitter.N(packSize) != 0 || d.Gone() {
		return err
	}

	s := c.sweeper(d, c.store.Moment(v))
	// The sweep below compacts refusal records into one document. Exclude records less than a
	// minute old, or runs that are refused at the same time would all compete to compact them.
	s.settle = time.Minute
	if rec.Schedule != "" && s.takeRosterTurn(ctx, rec.RunID) {
		_ = s.saveRoster(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, c.store.Timeouts.Refusal)
	defer cancel()

	_ = s.sweep(ctx, refusalDirectory)
	return nil
}

func (c *Cleaner) writeRefusal(ctx context.Context, d *state.Document, owner string, rec backends.Record) (storage.View, error) {
	ctx, cancel := context.WithTimeout(ctx, c.store.Timeouts.Refusal)
	defer cancel()

	if d.Gone() { // a store-wide pause can refuse a key that has no document yet
		if err := c.makeKnown(ctx, d.Key); err != nil {
			return storage.View{}, err
		}
	}

	v, err := c.store.Write(ctx, storage.RefusalName(rec.Key, rec.EndedAt, owner), "", []byte(state.EncodeRecord(rec)))
	if storage.IgnoreConflict(err) != nil {
		return v, err
	}

	if d.EnterRefusal(rec) {
		_ = c.enterRefusal(ctx, rec) // on failure, the tick is merely reported as missed
	}
	return v, nil
}

// enterRefusal notes in the key's document that a scheduled run was refused, so that its tick is
// not reported as missed. The refusal also has a record in the history, but that record is deleted
// too soon to serve this purpose.
func (c *Cleaner) enterRefusal(ctx context.Context, rec backends.Record) error {
	return c.store.Change(ctx, rec.Key, "", func(d *state.Document, _ state.Moment) error {
		if !d.EnterRefusal(rec) {
			return storage.ErrUnchanged
		}

		d.Did = "refused to " + rec.Holder
		return nil
	})
}

// makeKnown creates the key's document if it is missing. Without that document, reports would
// ignore the key's refusal records and Prune would delete them.
func (c *Cleaner) makeKnown(ctx context.Context, key string) error {
	return c.store.Change(ctx, key, "", func(d *state.Document, at state.Moment) error {
		if !d.Gone() {
			return storage.ErrUnchanged
		}

		d.AdoptRetention(c.store.Settings, at)
		d.Did = "refused"
		return nil
	})
}

// cleanRefusals deletes refusal records that exceed the retention limits, and combines the rest
// into documents of packSize records each.
func (s *sweeper) cleanRefusals(ctx context.Context, names []string) error {
	if s.d.Gone() {
		return s.delete(ctx, names)
	}

	names, err := s.deletePacked(ctx, names)
	if err != nil {
		return err
	}

	first, since := len(names), storage.TimeName(s.recordsSince())
	for kept := 0; first > 0 && kept < s.retention.Runs && path.Base(names[first-1]) >= since; first-- {
		if storage.IsPack(names[first-1]) {
			kept += packSize
		} else {
			kept++
		}
	}
	if err := s.delete(ctx, names[:first]); err != nil {
		return err
	}

	names = names[first:]
	if len(names) > 0 && storage.IsPack(names[0]) {
		oldest, err := s.store.Timed().Load(ctx, names[0])
		if err != nil {
			return err
		}
		if err := s.shorten(ctx, oldest.Items[0], s.unexpired(oldest.Items[0].Data)); err != nil {
			return err
		}
	}

	settled := storage.TimeName(s.at.Late.Add(-s.settle))
	singles := slices.DeleteFunc(names, func(name string) bool { return storage.IsPack(name) || path.Base(name) > settled })
	for singles = singles[:min(len(singles), s.limit)]; len(singles) >= packSize; singles = singles[packSize:] {
		if err := s.pack(ctx, singles[:packSize]); err != nil {
			return err
		}
	}
	return nil
}

// pack combines the named refusal records into one document. The document is named after the newest
// record, so cleaners that pack the same records concurrently do not create duplicates.
func (s *sweeper) pack(ctx context.Context, names []string) error {
	if s.dry {
		return s.delete(ctx, names)
	}

	singles, err := s.store.Timed().Load(ctx, names...)
	if err != nil {
		return err
	}

	var lines [][]byte
	for _, it := range singles.Items {
		if it.Version == "" {
			return nil // another process is already packing these refusals
		}
		lines = append(lines, it.Data)
	}

	pack, err := s.store.Create(ctx, storage.PackName(names[len(names)-1]), bytes.Join(lines, []byte("\n")))
	if err != nil {
		return err
	}
	return s.delete(ctx, contained(singles.Items, pack))
}

// deletePacked deletes individual refusal records that have already been copied into the newest
// pack (a document that combines many refusals). An interrupted cleanup can leave such duplicates
// behind. deletePacked returns the remaining names.
func (s *sweeper) deletePacked(ctx context.Context, names []string) ([]string, error) {
	var suspects []string // the newest pack, followed by the individual refusals that precede it
	for _, name := range slices.Backward(names) {
		earlierPack := len(suspects) > 0 && storage.IsPack(name)
		if len(suspects) > packSize || earlierPack {
			break
		}
		if len(suspects) > 0 || storage.IsPack(name) {
			suspects = append(suspects, name)
		}
	}
	if len(suspects) < 2 {
		return slices.Clone(names), nil
	}

	v, err := s.store.Timed().Load(ctx, suspects...)
	if err != nil {
		return nil, err
	}

	packed := contained(v.Items[1:], v.Items[0].Data)
	left := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(packed, name) })
	return left, s.delete(ctx, packed)
}

// contained returns the names of the single-record documents that have been copied into the
// combined document `pack`.
func contained(singles []backends.Item, pack []byte) (names []string) {
	for _, it := range singles {
		if bytes.Contains(pack, it.Data) {
			names = append(names, it.Name)
		}
	}
	return names
}
