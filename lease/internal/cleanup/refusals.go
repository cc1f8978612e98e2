package cleanup

import (
	"bytes"
	"context"
	"path"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/jitter"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Each refusal is written as a document of its own. That way, runs that are refused together do not compete with each
// other or with the holder. Later they are packed: a pack has a record in each line, and is named after the newest.

// packSize is how many refusals a pack has.
const packSize = 32

// RecordRefusal records a refusal of d's key. Now and then it cleans up, since a key that is paused sees no release.
func (c *Cleaner) RecordRefusal(ctx context.Context, d *state.Document, owner string, rec backends.Record) error {
	v, err := c.writeRefusal(ctx, d, owner, rec)
	if err != nil || jitter.N(packSize) != 0 || d.Gone() {
		return err
	}

	s := c.sweeper(d, c.store.Moment(v))
	s.settle = time.Minute // or a crowd would pack the same ones many times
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

	if d.Gone() { // a pause of many keys also refuses new ones
		if err := c.makeKnown(ctx, d.Key); err != nil {
			return storage.View{}, err
		}
	}

	v, err := c.store.Write(ctx, storage.RefusalName(rec.Key, rec.EndedAt, owner), "", []byte(state.EncodeRecord(rec)))
	if storage.IgnoreConflict(err) != nil {
		return v, err
	}

	if d.EnterRefusal(rec) {
		_ = c.enterRefusal(ctx, rec) // or the tick counts as missed
	}
	return v, nil
}

// enterRefusal notes in the key's document that a tick was not missed, since its refusal will not be kept for long.
func (c *Cleaner) enterRefusal(ctx context.Context, rec backends.Record) error {
	return c.store.Change(ctx, rec.Key, "", func(d *state.Document, _ state.Moment) error {
		if !d.EnterRefusal(rec) {
			return storage.ErrUnchanged
		}

		d.Did = "refused to " + rec.Holder
		return nil
	})
}

// makeKnown gives a key a document. Without one, reports would not find its refusals, and prune would delete them.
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

// cleanRefusals deletes the refusals that nobody will be shown any more, and packs the others.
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

// pack replaces refusals with one document. Hosts that do so at the same time choose the same name.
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
			return nil // somebody else is at it
		}
		lines = append(lines, it.Data)
	}

	pack, err := s.store.Create(ctx, storage.PackName(names[len(names)-1]), bytes.Join(lines, []byte("\n")))
	if err != nil {
		return err
	}
	return s.delete(ctx, contained(singles.Items, pack))
}

// deletePacked finishes the work of a host that wrote the last pack, but did not delete all that is in it. It returns the
// names that are left.
func (s *sweeper) deletePacked(ctx context.Context, names []string) ([]string, error) {
	var suspects []string // that pack, and the refusals right before it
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

// contained returns the names of the refusals that a pack has.
func contained(singles []backends.Item, pack []byte) (names []string) {
	for _, it := range singles {
		if bytes.Contains(pack, it.Data) {
			names = append(names, it.Name)
		}
	}
	return names
}
