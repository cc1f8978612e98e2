package lease

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// trail leads back through the runs of one key, or through its refusals. It loads documents only as they are needed.
type trail struct {
	key    string
	store  string
	query  backends.Query
	oldest time.Time         // older records are past their retention, or not asked for
	until  time.Time         // if not zero, newer records were shown already
	left   int               // how many more records are within the retention
	ready  []backends.Record // loaded and asked for, newest first
	shelf  shelf
	stride int // how many documents the next step loads: as many as all before it, and at least one
}

// shelf is the documents that a trail has yet to load.
type shelf interface {
	// newest returns a time that none of their records is after. ok is false if there are none.
	newest() (at time.Time, ok bool)

	// take removes the newest n, and returns their names.
	take(n int) []string

	// open returns the records of these documents that it has not returned before, newest first.
	open(items []backends.Item) []backends.Record
}

// longestStride is how many documents one step of a trail may load.
const longestStride = 64

func (r *reporter) newTrail(s *snapshot, q backends.Query, from shelf) *trail {
	keep := s.keep(r.b.keep)
	t := &trail{key: s.Key, store: r.b.Name(), query: q, oldest: q.Since, left: keep.Runs, shelf: from}
	if kept := s.at.now.Add(-keep.Age); kept.After(t.oldest) {
		t.oldest = kept
	}

	return t
}

// offer makes those records ready that were asked for.
func (t *trail) offer(records ...backends.Record) {
	for _, rec := range records {
		if t.query.Matches(rec) {
			rec.Backend = cmp.Or(rec.Backend, t.store)
			t.ready = append(t.ready, rec)
		}
	}

	slices.SortStableFunc(t.ready, backends.NewestFirst)
	t.skipTo(t.until)
}

// skipTo leaves out the records that ended after until, unless that is zero.
func (t *trail) skipTo(until time.Time) {
	t.until = until
	for !until.IsZero() && len(t.ready) > 0 && t.ready[0].EndedAt.After(until) {
		t.pop()
	}
}

// retained returns those of the next records that are within the retention.
func (t *trail) retained(records []backends.Record) (kept []backends.Record) {
	for _, rec := range records {
		if t.left > 0 && !rec.EndedAt.Before(t.oldest) {
			kept = append(kept, rec)
			t.left--
		}
	}

	return kept
}

// unread returns the latest time that a record not yet loaded may have. ok is false if none is worth loading.
func (t *trail) unread() (at time.Time, ok bool) {
	at, ok = t.shelf.newest()
	return at, ok && t.left > 0 && !at.Before(t.oldest)
}

// blocked reports whether the next record may not be loaded yet.
func (t *trail) blocked() bool {
	at, ok := t.unread()
	return ok && (len(t.ready) == 0 || at.After(t.ready[0].EndedAt))
}

// next returns the latest time that the next record may have. ok is false at the trail's end.
func (t *trail) next() (at time.Time, ok bool) {
	if t.blocked() || len(t.ready) == 0 {
		return t.unread()
	}
	return t.ready[0].EndedAt, true
}

func (t *trail) pop() backends.Record {
	rec := t.ready[0]
	t.ready = t.ready[1:]

	return rec
}

// advance loads the next documents of the trails that are blocked.
func (r *reporter) advance(ctx context.Context, trails ...*trail) error {
	names := make([][]string, len(trails))
	for i, t := range trails {
		if t.blocked() {
			names[i] = t.shelf.take(max(t.stride, 1))
			t.stride = min(t.stride+len(names[i]), longestStride)
		}
	}

	v, err := r.load(ctx, slices.Concat(names...))
	if err != nil {
		return err
	}

	for i, t := range trails {
		n := len(names[i])
		t.offer(t.retained(t.shelf.open(v.items[:n]))...)
		v.items = v.items[n:]
	}

	return r.listRefusals(ctx, trails)
}

// drain returns the records of a trail, up to the limit of its query.
func (r *reporter) drain(ctx context.Context, t *trail) (all []backends.Record, err error) {
	for err == nil && (t.query.Limit == 0 || len(all) < t.query.Limit) {
		switch {
		case t.blocked():
			err = r.advance(ctx, t)
		case len(t.ready) > 0:
			all = append(all, t.pop())
		default:
			return all, nil
		}
	}

	return all, err
}

// runsOf returns the trail of a key's runs. It includes the last success, however old that is.
func (r *reporter) runsOf(s *snapshot, q backends.Query) *trail {
	pages := &pageShelf{key: s.Key, first: s.Log.First, next: s.Log.Next, before: s.at.late, seen: map[int64]bool{}}
	t := r.newTrail(s, q, pages)

	runs := t.retained(pages.unseen(s.runs))
	good := s.Log.Good
	if good != nil && !slices.ContainsFunc(runs, func(r backends.Record) bool { return sameRecord(&r, good) }) {
		shown := *good
		if tooOld(shown, s.keep(r.b.keep), s.at) {
			shown.Output = ""
		}

		runs = append(runs, shown)
		pages.good = good
	}
	t.offer(append(runs, s.crashes...)...)

	return t
}

// pageShelf is the pages of a key's log. The key's document was read before them, so no record is missed.
type pageShelf struct {
	key         string
	first, next int
	before      time.Time
	seen        map[int64]bool   // by token. A record that was completed later is there twice, and the newer one counts
	good        *backends.Record // the last success, if the trail has it already
}

func (p *pageShelf) newest() (time.Time, bool) { return p.before, p.first < p.next }

func (p *pageShelf) take(n int) (names []string) {
	for p.first < p.next && len(names) < n {
		p.next--
		names = append(names, pageName(p.key, p.next))
	}

	return names
}

func (p *pageShelf) open(items []backends.Item) (all []backends.Record) {
	for _, item := range items {
		if item.Version != "" { // otherwise it was dropped in the meantime
			page := parsePage(item.Data)
			slices.Reverse(page)
			all = append(all, p.unseen(page)...)
		}
	}

	return all
}

// unseen returns the new records of a page. Earlier pages were written before all of them. The newest record of its
// older half tells when: a single one may have been written long after its run ended.
func (p *pageShelf) unseen(page []backends.Record) (all []backends.Record) {
	if len(page) > 0 {
		p.before = slices.MinFunc(page[len(page)/2:], backends.NewestFirst).EndedAt
	}

	for _, rec := range page {
		again := rec.Token != 0 && p.seen[rec.Token] || p.good != nil && sameRecord(&rec, p.good)
		if !again {
			all = append(all, rec)
		}
		p.seen[rec.Token] = true
	}

	return all
}
