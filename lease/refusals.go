package lease

import (
	"bytes"
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/jitter"
)

// Each refusal is written as a document of its own. That way, runs that are refused together do not compete with each
// other or with the holder. Later they are packed: a pack has a record in each line, and is named after the newest.

const (
	packSize   = 32
	packSuffix = "-pack"
)

func isPack(name string) bool { return strings.HasSuffix(name, packSuffix) }

// refused records a refusal of d's key. Now and then it cleans up, since a key that is paused sees no release.
func (b *backend) refused(ctx context.Context, d *document, owner string, rec backends.Record) error {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()

	v, err := b.write(ctx, skipName(rec.Key, timeName(rec.EndedAt)+"-"+owner), "", []byte(line(rec)))
	if ignoreConflict(err) != nil {
		return err
	}

	if jitter.N(packSize) == 0 && !d.gone() {
		s := b.sweeper(d, b.moment(v))
		s.settle = time.Minute // or a crowd would pack the same ones many times
		_ = s.step(ctx, "s/")
	}
	return nil
}

// cleanRefusals deletes the refusals that nobody will be shown any more, and packs the others.
func (s *sweeper) cleanRefusals(ctx context.Context, names []string) error {
	names, err := s.deletePacked(ctx, names)
	if err != nil {
		return err
	}

	first, since := len(names), timeName(s.recordsSince())
	for kept := 0; first > 0 && kept < s.keep.Runs && path.Base(names[first-1]) >= since; first-- {
		if isPack(names[first-1]) {
			kept += packSize
		} else {
			kept++
		}
	}
	if err := s.delete(ctx, names[:first]); err != nil {
		return err
	}

	names = names[first:]
	if len(names) > 0 && isPack(names[0]) {
		oldest, err := s.b.fetch(ctx, names[0])
		if err != nil {
			return err
		}
		if err := s.shorten(ctx, oldest.items[0], s.young(oldest.items[0].Data)); err != nil {
			return err
		}
	}

	settled := timeName(s.at.late.Add(-s.settle))
	loose := slices.DeleteFunc(names, func(name string) bool { return isPack(name) || path.Base(name) > settled })
	for loose = loose[:min(len(loose), s.limit)]; len(loose) >= packSize; loose = loose[packSize:] {
		if err := s.pack(ctx, loose[:packSize]); err != nil {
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

	loose, err := s.b.fetch(ctx, names...)
	if err != nil {
		return err
	}

	var lines [][]byte
	for _, it := range loose.items {
		if it.Version == "" {
			return nil // somebody else is at it
		}
		lines = append(lines, it.Data)
	}

	pack, err := s.b.create(ctx, names[len(names)-1]+packSuffix, bytes.Join(lines, []byte("\n")))
	if err != nil {
		return err
	}
	return s.delete(ctx, contained(loose.items, pack))
}

// deletePacked finishes the work of a host that wrote the last pack, but did not delete all that is in it. It returns the
// names that are left.
func (s *sweeper) deletePacked(ctx context.Context, names []string) ([]string, error) {
	var suspects []string // that pack, and the refusals right before it
	for _, name := range slices.Backward(names) {
		if len(suspects) > packSize || len(suspects) > 0 && isPack(name) {
			break
		}
		if len(suspects) > 0 || isPack(name) {
			suspects = append(suspects, name)
		}
	}
	if len(suspects) < 2 {
		return slices.Clone(names), nil
	}

	v, err := s.b.fetch(ctx, suspects...)
	if err != nil {
		return nil, err
	}

	packed := contained(v.items[1:], v.items[0].Data)
	left := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(packed, name) })
	return left, s.delete(ctx, packed)
}

// contained returns the names of the refusals that a pack has.
func contained(loose []backends.Item, pack []byte) (names []string) {
	for _, it := range loose {
		if bytes.Contains(pack, it.Data) {
			names = append(names, it.Name)
		}
	}
	return names
}
