package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// cursor leads back through the runs of one key, or through its refusals. It loads documents only as they are needed.
type cursor struct {
	key       string
	store     string
	query     backends.Query
	oldest    time.Time         // older records are past their retention, or not asked for
	until     time.Time         // if not zero, newer records were shown already
	left      int               // how many more records are within the retention
	ready     []backends.Record // loaded and asked for, newest first
	source    source
	readahead int // how many documents the next step loads: as many as all before it, and at least one
}

// source is the documents that a cursor has yet to load.
type source interface {
	// newest returns a time that none of their records is after. ok is false if there are none.
	newest() (at time.Time, ok bool)

	// take removes the newest n, and returns their names.
	take(n int) []string

	// open returns the records of these documents that it has not returned before, newest first.
	open(items []backends.Item) []backends.Record
}

// maxReadahead is how many documents one step of a cursor may load.
const maxReadahead = 64

func (r *reporter) newCursor(s *snapshot, q backends.Query, from source) *cursor {
	keep := s.Retention(r.store.Retention)
	t := &cursor{key: s.Key, store: r.store.Name(), query: q, oldest: q.Since, left: keep.Runs, source: from}
	if r.expiredToo {
		t.left = max(t.left, backends.DefaultKeep.Runs)
	} else if kept := s.at.Now.Add(-keep.Age); kept.After(t.oldest) {
		t.oldest = kept
	}

	return t
}

// offer makes those records ready that were asked for.
func (t *cursor) offer(records ...backends.Record) {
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
func (t *cursor) skipTo(until time.Time) {
	t.until = until
	for !until.IsZero() && len(t.ready) > 0 && t.ready[0].EndedAt.After(until) {
		t.pop()
	}
}

// retained returns those of the next records that are within the retention.
func (t *cursor) retained(records []backends.Record) (kept []backends.Record) {
	for _, rec := range records {
		if t.left > 0 && !rec.EndedAt.Before(t.oldest) {
			kept = append(kept, rec)
			t.left--
		}
	}

	return kept
}

// unread returns the latest time that a record not yet loaded may have. ok is false if none is worth loading.
func (t *cursor) unread() (at time.Time, ok bool) {
	at, ok = t.source.newest()
	return at, ok && t.left > 0 && !at.Before(t.oldest)
}

// blocked reports whether the next record may not be loaded yet.
func (t *cursor) blocked() bool {
	at, ok := t.unread()
	return ok && (len(t.ready) == 0 || at.After(t.ready[0].EndedAt))
}

// next returns the latest time that the next record may have. ok is false at the cursor's end.
func (t *cursor) next() (at time.Time, ok bool) {
	if t.blocked() || len(t.ready) == 0 {
		return t.unread()
	}
	return t.ready[0].EndedAt, true
}

func (t *cursor) pop() backends.Record {
	rec := t.ready[0]
	t.ready = t.ready[1:]

	return rec
}

// advance loads the next documents of the cursors that are blocked.
func (r *reporter) advance(ctx context.Context, cursors ...*cursor) error {
	names := make([][]string, len(cursors))
	for i, t := range cursors {
		if t.blocked() {
			names[i] = t.source.take(max(t.readahead, 1))
			t.readahead = min(t.readahead+len(names[i]), maxReadahead)
		}
	}

	v, err := r.reader.Load(ctx, slices.Concat(names...)...)
	if err != nil {
		return err
	}

	for i, t := range cursors {
		n := len(names[i])
		t.offer(t.retained(t.source.open(v.Items[:n]))...)
		v.Items = v.Items[n:]
	}

	return r.listRefusals(ctx, cursors)
}

// drain returns the records of a cursor, up to the limit of its query.
func (r *reporter) drain(ctx context.Context, t *cursor) (all []backends.Record, err error) {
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

// runsOf returns the cursor of a key's runs. It includes the last success, however old that is.
func (r *reporter) runsOf(s *snapshot, q backends.Query) *cursor {
	pages := &pageSource{key: s.Key, first: s.Log.First, next: s.Log.Next, before: s.at.Late, seen: map[int64]bool{}}
	t := r.newCursor(s, q, pages)

	runs := t.retained(pages.unseen(s.runs))
	lastSuccess := s.Log.LastSuccess
	if lastSuccess != nil && !slices.ContainsFunc(runs, func(r backends.Record) bool { return sameRecord(&r, lastSuccess) }) {
		shown := *lastSuccess
		if state.Expired(shown, s.Retention(r.store.Retention), s.at) {
			shown.Output = ""
		}

		runs = append(runs, shown)
		pages.lastSuccess = lastSuccess
	}
	t.offer(append(runs, s.crashes...)...)

	return t
}

// pageSource is the pages of a key's log. The key's document was read before them, so no record is missed.
type pageSource struct {
	key         string
	first, next int
	before      time.Time
	seen        map[int64]bool   // by token. A record that was completed later is there twice, and the newer one counts
	lastSuccess *backends.Record // the last success, if the cursor has it already
}

func (p *pageSource) newest() (time.Time, bool) { return p.before, p.first < p.next }

func (p *pageSource) take(n int) (names []string) {
	for p.first < p.next && len(names) < n {
		p.next--
		names = append(names, storage.PageName(p.key, p.next))
	}

	return names
}

func (p *pageSource) open(items []backends.Item) (all []backends.Record) {
	for _, item := range items {
		if item.Version != "" { // otherwise it was dropped in the meantime
			page := state.ParsePage(item.Data)
			slices.Reverse(page)
			all = append(all, p.unseen(page)...)
		}
	}

	return all
}

// unseen returns the new records of a page. Earlier pages were written before all of them. The newest record of its
// older half tells when: a single one may have been written long after its run ended.
func (p *pageSource) unseen(page []backends.Record) (all []backends.Record) {
	if len(page) > 0 {
		p.before = slices.MinFunc(page[len(page)/2:], backends.NewestFirst).EndedAt
	}

	for _, rec := range page {
		seen := rec.Token != 0 && p.seen[rec.Token]
		isLastSuccess := p.lastSuccess != nil && sameRecord(&rec, p.lastSuccess) // the key's document has a copy of that one
		if !seen && !isLastSuccess {
			all = append(all, rec)
		}
		p.seen[rec.Token] = true
	}

	return all
}
