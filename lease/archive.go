package lease

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/jitter"
)

// compact moves old records and run ids out of the key's document, and drops those that have expired. First it writes
// them where they go, and then it removes them here. So a reader who looks here first, and there afterwards, misses
// nothing. It may fail, or run twice, without harm. With swept it notes that all folders are being cleaned.
func (s *sweeper) compact(ctx context.Context, swept bool) error {
	old := s.d
	first, err := s.expirePages(ctx)
	if err != nil {
		return err
	}

	expired := old.expire(s.keep, s.at)
	page, ids := old.Log.fullPage(), old.spill()
	if !swept && !expired && first == old.Log.First && page == nil && len(ids) < keptMarks {
		return nil
	}

	s.changed++
	if s.dry {
		s.changed += first - old.Log.First
		return nil
	}

	if page != nil {
		page, err = s.b.create(ctx, pageName(old.Key, old.Log.Next), page)
	}
	if err != nil {
		return err
	}

	unarchived := s.b.archive(ctx, old, ids, s.at)
	err = s.change(ctx, func(d *document) {
		if page != nil {
			d.Log.paged(old.Log.Next, page)
		}
		if unarchived == nil {
			d.spilled(old, ids)
		}
		if swept {
			d.Swept = s.at.now.Unix()
		}

		d.expire(s.keep, s.at)
		d.Log.First = max(d.Log.firstNeeded(s.keep.Runs), min(first, d.Log.Next))
	})
	if err != nil {
		return err
	}

	dropped := pageRange(old.Key, old.Log.First, min(s.d.Log.First, old.Log.Next+1))
	return cmp.Or(s.delete(ctx, dropped), unarchived)
}

// expirePages returns the first page that is still needed, and removes the records from it that are too old.
func (s *sweeper) expirePages(ctx context.Context) (first int, err error) {
	g := &s.d.Log
	first = g.firstNeeded(s.keep.Runs)
	end := first + min(g.Next-first, s.limit)

	for n := 1; first < end; n = min(4*n, sweepStep) {
		pages, err := s.b.fetch(ctx, pageRange(s.d.Key, first, min(first+n, end))...)
		if err != nil {
			return 0, err
		}

		for _, page := range pages.items {
			if young := s.young(page.Data); len(young) > 0 {
				return first, s.shorten(ctx, page, young)
			}
			first++
		}
	}
	return first, nil
}

// period is part of the name of an archived run id. So those that are too old to count can be found without reading them.
const period = 400 * 24 * time.Hour

func runPrefix(key string, n int64) string { return fmt.Sprintf("r/%s/%04d/", escape(key), n) }

// runNames are the names under which a run id may be archived, if that was between since and now. The newest is the first.
func runNames(key, id string, since, now time.Time) (names []string) {
	for p := now.Unix() / int64(period/time.Second); p >= since.Unix()/int64(period/time.Second); p-- {
		names = append(names, fmt.Sprintf("%s%x", runPrefix(key, p), sha256.Sum256([]byte(id))))
	}
	return names
}

// markNames are all documents in which a run id may be archived, if that was at most age before now.
func markNames(key, id string, age time.Duration, at moment) []string {
	names := runNames(key, id, at.early.Add(-age), at.late.Add(time.Hour)) // the clocks of a store's servers differ
	if tick, ok := tickOf(id); ok {
		names = append(names, ticksName(key, tick))
	}
	return names
}

// archive copies the ticks of a schedule into ranges, and other run ids into documents of their own.
func (b *backend) archive(ctx context.Context, d *document, ids []string, at moment) error {
	ticks, schedules := map[string]run{}, d.schedules()
	var others []string
	for _, id := range ids {
		if schedules.foldable(id, d.Runs[id], at) {
			ticks[id] = d.Runs[id]
		} else {
			others = append(others, id)
		}
	}

	err := b.archiveTicks(ctx, d, ticks)
	if errors.Is(err, errTicksFull) {
		others = ids
	} else if err != nil {
		return err
	}

	return backends.Each(len(others), func(i int) error {
		return b.archiveRun(ctx, runNames(d.Key, others[i], at.now, at.now)[0], d.Runs[others[i]])
	})
}

// archiveRun writes what is known about a run id, unless something newer is there.
func (b *backend) archiveRun(ctx context.Context, name string, r run) error {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()

	data := marshalKeeping(&r)
	v, err := b.write(ctx, name, "", data)
	for errors.Is(err, backends.ErrConflict) {
		var is run
		if err := json.Unmarshal(v.items[0].Data, &is); err != nil || is.Rev >= r.Rev {
			return err
		}
		v, err = b.write(ctx, name, v.items[0].Version, data)
	}
	return err
}

// document reads a key's document, and adds what was archived about the run id.
func (b *backend) document(key, runID string, v view, at moment) (*document, error) {
	d, err := decode(key, v.items[0].Data)
	if err != nil || runID == "" {
		return d, err
	}

	k := d.adopt(b.settings, at)
	if _, known := d.Runs[runID]; known || !d.Moved {
		return d, nil
	}

	for _, it := range v.items[1:] {
		if mark, found := archivedMark(it, runID); found && d.counts(mark, k, at) {
			d.restore(runID, mark)
		}
	}
	return d, nil
}

// archivedMark returns what one of the documents of markNames says about the run id.
func archivedMark(it backends.Item, id string) (mark run, found bool) {
	if it.Version == "" {
		return mark, false
	}

	if tick, ok := tickOf(id); ok && strings.HasPrefix(it.Name, "t/") {
		day := parseDay(parseTicks(it.Data)[tick.Format(time.DateOnly)])
		return day.mark(tick)
	}

	err := unmarshalKeeping(string(it.Data), &mark)
	return mark, err == nil
}

// deleteSome limits how much cleaning a single run does. It picks at random, because other runs may be cleaning too.
func (b *backend) deleteSome(ctx context.Context, names []string) {
	jitter.Shuffle(names)
	if names = names[:min(len(names), sweepStep)]; len(names) > 0 {
		_ = b.store.Delete(ctx, names...) // the next one tries again
	}
}

func pageNames(d *document) []string { return pageRange(d.Key, d.Log.First, d.Log.Next) }

func pageRange(key string, first, end int) (names []string) {
	for n := first; n < end; n++ {
		names = append(names, pageName(key, n))
	}
	return names
}

// records parses these pages. A page that is missing was dropped in the meantime.
func records(pages []backends.Item) (all []backends.Record) {
	for _, p := range pages {
		if p.Version != "" {
			all = append(all, parsePage(p.Data)...)
		}
	}
	return all
}

// recordOf finds the record of a token that was granted at that time.
func (b *backend) recordOf(ctx context.Context, d *document, token int64, at time.Time) (*backends.Record, error) {
	if r := d.Log.find(token); r != nil {
		return r, nil
	}
	for _, name := range slices.Backward(pageNames(d)) {
		v, err := b.load(ctx, name)
		if err != nil {
			return nil, err
		}
		page := records(v.items)
		if i := slices.IndexFunc(page, func(r backends.Record) bool { return r.Token == token }); i >= 0 {
			return &page[i], nil
		}
		if len(page) > 0 && page[0].EndedAt.Before(at) {
			break
		}
	}
	return nil, nil
}
