package legacy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// entry is an encoded record, together with the fields needed to merge two histories.
type entry struct {
	text      string
	token     int64
	ended     time.Time
	succeeded bool
}

func entryOf(r backends.Record, text string) entry {
	return entry{text: text, token: r.Token, ended: r.EndedAt, succeeded: r.Outcome == backends.Succeeded}
}

// identity returns a deduplication key that is equal for records of the same run.
func (e entry) identity() string {
	if e.token == 0 {
		return e.text
	}
	return strconv.FormatInt(e.token, 10)
}

func entryTexts(entries []entry) (texts []string) {
	for _, e := range entries {
		texts = append(texts, e.text)
	}
	return texts
}

// withCrashes appends a crash record for each lease of k that expired without being recorded.
func withCrashes(records []layout0.Record, k layout0.Key, now time.Time) []layout0.Record {
	for _, l := range k.Leases {
		if l.Live || l.Recorded || slices.ContainsFunc(records, func(r layout0.Record) bool { return r.Token == l.Token }) {
			continue
		}

		ended := slices.MinFunc([]time.Time{l.Expires, now}, time.Time.Compare)
		records = append(records, layout0.Record{Record: l.Ended(k.Name, backends.Crashed, ended)})
	}
	return records
}

func (m *merger) history(ctx context.Context) error {
	now, err := m.store.Now(ctx)
	if err != nil {
		return err
	}
	records, err := m.source.Records(ctx, m.old.Name)
	if err != nil {
		return err
	}

	var runs, refusals []entry
	records = withCrashes(records, m.old, now)
	for i, r := range records {
		records[i] = layout0.Record{} // avoid holding a long history in memory twice
		if r.Outcome.Refusal() {
			refusals = append(refusals, entryOf(r.Record, state.EncodeRecord(r.Record)))
		} else {
			runs = append(runs, entryOf(r.Record, state.EncodeRecord(r.Record)))
			m.lastRun = schedule.Latest(m.lastRun, r.EndedAt)
		}
	}

	// Version 0.1.0 did not store its retention settings, so set the limit high enough to keep
	// every migrated record. This limit applies until a run supplies its own retention settings.
	err = m.change(ctx, func(d *state.Document, _ state.Moment) error {
		keep := d.Retention(m.store.Settings)
		d.Log.Runs = max(keep.Runs, len(runs), len(refusals))
		return nil
	})
	if err != nil {
		return err
	}

	if err := m.refusals(ctx, refusals); err != nil {
		return err
	}

	m.count.Records += len(runs)
	for {
		if err := m.runs(ctx, runs); err != errLogMoved {
			return err
		}
	}
}

// refusals migrates refusal records. Each document is named by a hash of its content, so repeating
// the migration creates no duplicates.
func (m *merger) refusals(ctx context.Context, all []entry) error {
	for some := range slices.Chunk(all, layout0.Batch) {
		err := parallel.Each(len(some), func(i int) error {
			id := fmt.Sprintf("%.16x", sha256.Sum256([]byte(some[i].text)))
			return m.create(ctx, storage.RefusalName(m.old.Name, some[i].ended, id), some[i].text)
		})
		if err != nil {
			return err
		}

		m.count.Records += len(some)
		m.report()
	}
	return nil
}

var errLogMoved = errors.New("another process wrote a history page during the migration")

// runs merges the old run records into the key's history. The history is stored as numbered pages
// in time order, so old records cannot simply be appended. Instead, runs rewrites all pages under
// unused numbers, and then points the key's document at those pages in a single write.
func (m *merger) runs(ctx context.Context, old []entry) error {
	was, have, err := m.readLog(ctx)
	if err != nil {
		return err
	}
	all := unite(have, old)
	if len(all) == len(have) {
		return nil
	}

	// List all existing history pages, including any left behind by an interrupted migration. They
	// are deleted below, once the new pages have replaced them.
	stale, err := m.target.List(ctx, storage.Pages.Dir(m.old.Name))
	if err != nil {
		return err
	}
	first, pages := unusedPage(was, stale), max(0, len(all)-state.MinRecent)/state.PageSize
	if err := m.writePages(ctx, first, all[:pages*state.PageSize]); err != nil {
		return err
	}

	err = m.change(ctx, func(d *state.Document, _ state.Moment) error { return switchLog(&d.Log, was, all, first, pages) })
	if err != nil {
		return err
	}
	return m.store.DeleteAll(ctx, stale...)
}

func (m *merger) readLog(ctx context.Context) (log *state.Log, all []entry, err error) {
	var d *state.Document
	err = m.change(ctx, func(current *state.Document, _ state.Moment) error {
		d = current
		return storage.ErrUnchanged
	})
	if err != nil {
		return nil, nil, err
	}
	pages, err := m.store.Timed().Load(ctx, storage.PageNames(d)...)
	if err != nil {
		return nil, nil, err
	}

	var texts []string
	for _, page := range pages.Items {
		texts = append(texts, strings.Split(string(page.Data), "\n")...)
	}
	for _, text := range append(texts, d.Log.Recent...) {
		if text != "" {
			all = append(all, entryOf(state.ParseRecord(text), text))
		}
	}
	return &d.Log, all, nil
}

// unite merges the entries of old into have by end time, skipping duplicates and preserving the
// order of have.
func unite(have, old []entry) (all []entry) {
	known := map[string]bool{}
	for _, e := range have {
		known[e.identity()] = true
	}
	slices.SortFunc(old, func(a, b entry) int { return cmp.Or(a.ended.Compare(b.ended), cmp.Compare(a.token, b.token)) })

	for _, e := range old {
		for len(have) > 0 && have[0].ended.Before(e.ended) {
			all, have = append(all, have[0]), have[1:]
		}
		if !known[e.identity()] {
			all = append(all, e)
		}
	}
	return append(all, have...)
}

// unusedPage returns a page number far above all existing ones, leaving room for pages that runs
// write concurrently. A random offset avoids collisions with other migrations.
func unusedPage(log *state.Log, names []string) int {
	last := log.Next
	for _, name := range names {
		n, _ := strconv.Atoi(path.Base(name))
		last = max(last, n)
	}
	return last + 1<<16 + rand.N(1<<22)
}

func (m *merger) writePages(ctx context.Context, first int, entries []entry) error {
	for some := range slices.Chunk(entries, layout0.Batch*state.PageSize) {
		err := parallel.Each(len(some)/state.PageSize, func(i int) error {
			text := strings.Join(entryTexts(some[i*state.PageSize:][:state.PageSize]), "\n")
			is, err := m.store.Create(ctx, storage.PageName(m.old.Name, first+i), []byte(text))
			if err == nil && string(is) != text {
				return errLogMoved
			}
			return err
		})
		if err != nil {
			return err
		}

		first += layout0.Batch
		m.report()
	}
	return nil
}

// switchLog replaces the contents of the key's log g with the merged history `all`. The caller has
// already written the older entries to history pages, starting at page number `first`, so only the
// rest go into g.Recent.
//
// Runs may have added records to g during the merge. To keep them, switchLog compares g with its
// earlier copy, `was`.
func switchLog(g *state.Log, was *state.Log, all []entry, first, pages int) error {
	if g.Next != was.Next {
		return errLogMoved
	}

	added := slices.DeleteFunc(slices.Clone(g.Recent), func(text string) bool { return slices.Contains(was.Recent, text) })
	g.Recent = append(entryTexts(all[pages*state.PageSize:]), added...)
	g.First, g.Next, g.Unmarked = first, first+pages, nil

	for _, e := range slices.Backward(all) {
		if e.succeeded && (g.LastSuccess == nil || e.ended.After(g.LastSuccess.EndedAt)) {
			g.LastSuccess = new(state.ParseRecord(e.text))
		}
	}
	return nil
}
