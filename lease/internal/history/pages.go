package history

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// runsOf returns a cursor over a key's runs. The last success is always included, regardless of its
// age.
func (r *reporter) runsOf(s *snapshot, q backends.Query) *cursor {
	pages := &pageSource{key: s.Key, first: s.Log.First, next: s.Log.Next, seen: map[int64]sighting{},
		horizon: horizon{at: s.at.Late, skew: s.at.Late.Sub(s.at.Early)}}
	t := r.newCursor(s, q, pages)
	t.readahead = -1 // load 1, 1, 1, 2, 4... pages, so that an extra page for the horizon is not doubled

	runs := t.retained(pages.unseen(s.runs), nil)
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

// pageSource reads a key's history pages, the documents to which cleanup moves older run records.
// The caller reads the key's main document before the pages, so a record that is moved in between
// is not missed.
type pageSource struct {
	key         string
	first, next int // pages first to next-1 are unread
	horizon     horizon
	seen        map[int64]sighting // by token; if a run is recorded twice, the newer record wins
	lastSuccess *backends.Record   // set if the cursor already contains the last success
}

// sighting describes the newest record of a run.
type sighting struct {
	started time.Time
	next    int // pageSource.next after the record was loaded
}

func (p *pageSource) newest() (time.Time, bool) { return p.horizon.at, p.first < p.next }

func (p *pageSource) checkpoint() checkpoint {
	next := p.next
	return func(until time.Time) {
		// Forget the records that will be loaded again. Of the others, only a run that had started
		// by until can have a superseded record that ended by then.
		seen := map[int64]sighting{}
		for token, s := range p.seen {
			if s.next >= next && !s.started.After(until) {
				seen[token] = s
			}
		}

		p.next, p.seen = next, seen
		p.horizon = horizon{at: until, skew: p.horizon.skew, irregular: p.horizon.irregular}
	}
}

func (p *pageSource) take(n int) (names []string) {
	for p.first < p.next && len(names) < n {
		p.next--
		names = append(names, storage.PageName(p.key, p.next))
	}

	return names
}

func (p *pageSource) open(items []backends.Item) (all []backends.Record) {
	for _, item := range items {
		if item.Version != "" { // skip a page that has been deleted in the meantime
			page := state.ParsePage(item.Data)
			slices.Reverse(page)
			all = append(all, p.unseen(page)...)
		}
	}

	return all
}

// unseen adds page to the horizon, and returns its records that have not been returned before.
func (p *pageSource) unseen(page []backends.Record) (all []backends.Record) {
	p.horizon.add(page)

	for _, rec := range page {
		if _, seen := p.seen[rec.Token]; seen && rec.Token != 0 {
			continue
		}
		p.seen[rec.Token] = sighting{rec.StartedAt, p.next}

		// The cursor already has the last success, from the key's document.
		if p.lastSuccess == nil || !sameRecord(&rec, p.lastSuccess) {
			all = append(all, rec)
		}
	}

	return all
}
