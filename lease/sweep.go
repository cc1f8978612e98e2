package lease

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/jitter"
)

// sweepStep is how many documents of one kind a run cleans at most.
const sweepStep = 64

// sweeper removes what one key no longer needs. Runs do so in steps, and prune all at once.
type sweeper struct {
	b       *backend
	d       *document
	at      moment
	keep    backends.Keep
	limit   int           // of the documents of one kind
	dry     bool          // only count
	settle  time.Duration // how old a refusal must be to be packed
	changed int           // documents removed or shortened
}

func (b *backend) sweeper(d *document, at moment) *sweeper {
	return &sweeper{b: b, d: d, at: at, keep: d.keep(b.settings), limit: sweepStep}
}

// folders are the kinds of documents that belong to a key, see KeyName.
var folders = []string{"s/", "t/", "r/", "o/", "h/", "c/", "q/", "w/"}

// tidy cleans up after a record was added to d. Most calls send no request. What fails is left to a later one.
func (b *backend) tidy(ctx context.Context, d *document, at moment) {
	s := b.sweeper(d, at)
	overdue := d.Swept > 0 && at.now.Sub(time.Unix(d.Swept, 0)).Abs() > min(s.keep.Age, s.keep.DoneAge)/8
	if !overdue && d.Log.fullPage() == nil && len(d.spill()) < 2*keptMarks {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()

	all := overdue || d.Log.Next%16 == 15 // older releases drop Swept
	_ = s.compact(ctx, all)

	for _, folder := range folders {
		marks := folder == "r/" || folder == "t/"
		if all || folder == "s/" || marks && d.Moved {
			_ = s.step(ctx, folder)
		}
	}
}

// step lists one of the key's folders and cleans it. Archived run ids may be millions, so each step takes the next few.
func (s *sweeper) step(ctx context.Context, folder string) error {
	prefix := folder + escape(s.d.Key) + "/"
	if folder != "r/" {
		names, err := s.b.list(ctx, prefix)
		if err != nil {
			return err
		}

		slices.Sort(names)
		return s.clean(ctx, folder, names)
	}

	after := ""
	if s.d.Cursor != "" {
		after = prefix + s.d.Cursor
	}
	names, err := backends.ListFrom(ctx, s.b.store, prefix, after, sweepStep)
	if err != nil {
		return err
	}

	if !s.d.scheduled() && s.d.Forgot.Rev == 0 { // then young periods need not be read
		names = slices.DeleteFunc(names, func(name string) bool { return periodOf(name).After(s.marksSince()) })
	}
	if err := s.clean(ctx, folder, names); err != nil {
		return err
	}

	cursor := ""
	if len(names) == sweepStep {
		cursor = strings.TrimPrefix(names[sweepStep-1], prefix)
	}
	if cursor == s.d.Cursor {
		return nil
	}
	return s.change(ctx, func(d *document) { d.Cursor = cursor })
}

// clean cleans some documents of a folder. The names are sorted. If the key is gone, they were listed before that was seen.
func (s *sweeper) clean(ctx context.Context, folder string, names []string) error {
	switch {
	case folder == "r/":
		return s.cleanMarks(ctx, names)
	case folder == "t/":
		return s.cleanTicks(ctx, names)
	case folder == "q/" || folder == "w/":
		return s.cleanPlaces(ctx, names)
	case s.d.gone():
		return s.delete(ctx, names)
	case folder == "s/":
		return s.cleanRefusals(ctx, names)
	}

	return s.delete(ctx, slices.DeleteFunc(slices.Clone(names), func(name string) bool { return s.needs(folder, name) }))
}

// needs reports whether a page, a request to stop or a saved output is still needed.
func (s *sweeper) needs(folder, name string) bool {
	n, _ := strconv.ParseInt(path.Base(name), 10, 64)

	switch folder {
	case "h/":
		return n >= int64(s.d.Log.First)
	case "c/":
		return n > s.d.Token || s.d.find(func(l *slot) bool { return l.Token == n && l.live(s.at) }) != nil
	}

	// An output is named by the start of its run, which may have been long.
	return path.Base(name) >= timeName(s.recordsSince()) ||
		s.d.Log.newest(func(r backends.Record) bool { return r.Output == name && !tooOld(r, s.keep, s.at) }) != nil
}

// recordsSince is the time before which no record is kept.
func (s *sweeper) recordsSince() time.Time { return latest(s.at.early.Add(-s.keep.Age), s.d.Forgot.At) }

func (s *sweeper) marksSince() time.Time { return s.at.early.Add(-s.keep.DoneAge) }

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// periodOf returns when the period in the name of an archived run id began.
func periodOf(name string) time.Time {
	n, _ := strconv.ParseInt(path.Base(path.Dir(name)), 10, 64)
	return time.Unix(n*int64(period/time.Second), 0)
}

// cleanMarks removes archived run ids that no longer count, and moves the ticks among the others into ranges.
func (s *sweeper) cleanMarks(ctx context.Context, names []string) error {
	v, err := s.b.fetch(ctx, names...)
	if err != nil {
		return err
	}

	var expired, folded []backends.Item
	ticks, schedules := map[string]run{}, s.d.schedules()
	for _, it := range v.items {
		mark, found := archivedMark(it, "")
		switch {
		case condemned(it):
			expired = append(expired, it)
		case !found:
		case !s.d.counts(mark, s.keep, s.at):
			expired = append(expired, it)
		case len(schedules) > 0:
			id, isTick := guessTick(it.Name, mark)
			if _, twice := ticks[id]; isTick && !twice && schedules.foldable(id, mark, s.at) {
				ticks[id] = mark
				folded = append(folded, it)
			}
		}
	}

	err = s.fold(ctx, ticks)
	if errors.Is(err, errTicksFull) {
		folded = nil
	} else if err != nil {
		return err
	}
	return s.remove(ctx, append(expired, folded...))
}

// fold copies ticks into ranges. A run may read the ranges before that, and the tick's own document after its removal.
// So the key's document is written in between, which makes that run read again.
func (s *sweeper) fold(ctx context.Context, ticks map[string]run) error {
	if len(ticks) == 0 || s.dry {
		return nil
	}

	if err := s.b.archiveTicks(ctx, s.d, ticks); err != nil {
		return err
	}
	return s.change(ctx, func(*document) {})
}

// cleanTicks removes the days whose ticks no longer count.
func (s *sweeper) cleanTicks(ctx context.Context, names []string) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return s.d.Forgot.Rev == 0 && name > ticksName(s.d.Key, s.marksSince())
	})
	v, err := s.b.fetch(ctx, names[:min(len(names), s.limit)]...)
	if err != nil {
		return err
	}

	for _, it := range v.items {
		lines := parseTicks(it.Data)
		maps.DeleteFunc(lines, func(_, text string) bool { return !s.d.counts(parseDay(text).newest, s.keep, s.at) })

		if err := s.shorten(ctx, it, lines.encode()); err != nil {
			return err
		}
	}
	return nil
}

// cleanPlaces removes the places of waiters that have died.
func (s *sweeper) cleanPlaces(ctx context.Context, names []string) error {
	v, err := s.b.fetch(ctx, names[:min(len(names), s.limit)]...)
	if err != nil {
		return err
	}
	return s.delete(ctx, deserted(parsePlaces(v.items), s.at.early))
}

// young returns the lines of a page or a pack that are not too old.
func (s *sweeper) young(data []byte) []byte {
	lines := slices.DeleteFunc(strings.Split(string(data), "\n"), func(l string) bool { return tooOld(parse(l), s.keep, s.at) })
	return []byte(strings.Join(lines, "\n"))
}

// change writes the key's document, unless the key was forgotten meanwhile.
func (s *sweeper) change(ctx context.Context, edit func(*document)) error {
	ctx, cancel := context.WithTimeout(ctx, s.b.timeout)
	defer cancel()

	written := s.d
	err := s.b.change(ctx, s.d.Key, "", true, func(d *document, _ moment) error {
		if d.gone() {
			return errSame
		}

		edit(d)
		written = d
		return nil
	})
	if err == nil {
		s.d = written
	}
	return err
}

// shorten replaces a document with a part of it, or removes it if nothing is left. One that has changed stays as it is.
func (s *sweeper) shorten(ctx context.Context, it backends.Item, data []byte) error {
	switch {
	case it.Version == "":
		return nil
	case len(data) == 0:
		return s.remove(ctx, []backends.Item{it})
	case len(data) == len(it.Data):
		return nil
	}

	s.changed++
	if s.dry {
		return nil
	}
	return ignoreConflict(s.b.replace(ctx, it, data))
}

// delete deletes documents whose names are never used again.
func (s *sweeper) delete(ctx context.Context, names []string) error {
	if len(names) > s.limit { // other runs may be cleaning too
		from := jitter.N(len(names) - s.limit + 1)
		names = names[from : from+s.limit]
	}

	s.changed += len(names)
	if s.dry {
		return nil
	}
	return s.b.discard(ctx, names...)
}

// remove deletes documents that may be written again, unless they were.
//
// Without a conditional delete, a document is emptied first. Nobody archives into an empty one: the marks stay in the
// key's document until it is gone.
func (s *sweeper) remove(ctx context.Context, items []backends.Item) error {
	s.changed += len(items)
	if s.dry {
		return nil
	}

	return backends.Each(len(items), func(i int) error {
		err := s.b.removeIfSame(ctx, items[i])
		if !errors.Is(err, errors.ErrUnsupported) {
			return ignoreConflict(err)
		}

		if err := s.b.replace(ctx, items[i], []byte{}); err != nil {
			return ignoreConflict(err)
		}
		return s.b.discard(ctx, items[i].Name)
	})
}

// condemned reports whether a document is about to be deleted, see remove.
func condemned(it backends.Item) bool { return it.Version != "" && len(it.Data) == 0 }

func ignoreConflict(err error) error {
	if errors.Is(err, backends.ErrConflict) {
		return nil
	}
	return err
}
