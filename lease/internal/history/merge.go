package history

import (
	"cmp"
	"container/heap"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// outputBatchSize is how many records wait to have their outputs read in one request.
const outputBatchSize = 32

// history emits the records that q asks for, newest first.
func (r *reporter) history(ctx context.Context, q backends.Query, emit func(backends.Record) error) error {
	r.Keys, r.Prefix = nil, q.Prefix
	if q.Key != "" {
		r.Keys = []string{q.Key}
	}

	m := &historyMerge{reporter: r, query: q}
	if err := m.start(ctx); err != nil {
		return err
	}

	for {
		records, err := m.next(ctx, outputBatchSize)
		if err != nil || len(records) == 0 {
			return err
		}
		if err := r.readOutputs(ctx, records); err != nil {
			return err
		}

		for _, rec := range records {
			if err := emit(rec); err != nil {
				return err
			}
		}
	}
}

// historyMerge merges the cursors of all keys by time. If there are many, it keeps only a bookmark of each, and reads
// the key again when the merge has come back to that time.
type historyMerge struct {
	*reporter
	query        backends.Query
	open, closed bookmarks
	emitted      int
}

// maxOpen is how many cursors stay open while they wait for their turn.
const maxOpen = 16 * keyBatchSize

// bookmark is where the merge stands in a cursor.
type bookmark struct {
	key      string
	refusals bool
	begun    bool      // the records after at were emitted
	at       time.Time // none of the remaining records is later
	cursor   *cursor   // nil while it is closed
}

func (m *historyMerge) start(ctx context.Context) error {
	keys, err := m.keys(ctx)
	if err != nil {
		return err
	}

	for batch := range slices.Chunk(keys, keyBatchSize) {
		var marks []bookmark
		for _, key := range batch {
			if m.asksFor(backends.Runs) || m.query.AsksFor(backends.Missed) {
				marks = append(marks, bookmark{key: key})
			}
			if m.asksFor(backends.Refusals) {
				marks = append(marks, bookmark{key: key, refusals: true})
			}
		}

		if _, err := m.openCursors(ctx, marks); err != nil {
			return err
		}
		for _, mark := range marks {
			m.put(mark, len(keys) <= keyBatchSize)
		}
	}

	return nil
}

func (m *historyMerge) asksFor(kind []backends.Outcome) bool {
	ofKind := func(o backends.Outcome) bool { return slices.Contains(kind, o) }
	return m.query.Outcomes == nil || slices.ContainsFunc(m.query.Outcomes, ofKind)
}

// openCursors gives each bookmark its cursor, unless the key is gone. It returns the cursors.
func (m *historyMerge) openCursors(ctx context.Context, marks []bookmark) (all []*cursor, err error) {
	byKey := map[string][]*bookmark{}
	for i := range marks {
		byKey[marks[i].key] = append(byKey[marks[i].key], &marks[i])
	}

	snapshots, err := m.snapshots(ctx, slices.Sorted(maps.Keys(byKey)))
	if err != nil {
		return nil, err
	}

	for _, s := range snapshots {
		for _, mark := range byKey[s.Key] {
			cursorOf := m.runsAndGapsOf
			if mark.refusals {
				cursorOf = m.refusalsOf
			}

			mark.cursor = cursorOf(s, m.query)
			if mark.begun {
				mark.cursor.skipTo(mark.at)
			}
			all = append(all, mark.cursor)
		}
	}

	return all, m.listRefusals(ctx, all)
}

// runsAndGapsOf returns the cursor of a key's runs, with its gaps among them. Those need no page.
func (m *historyMerge) runsAndGapsOf(s *snapshot, q backends.Query) *cursor {
	t := m.runsOf(s, q)
	t.offer(m.gaps(s, q)...)
	if !m.asksFor(backends.Runs) {
		t.left = 0
	}

	return t
}

// put lets a cursor wait for its turn, unless it has ended.
func (m *historyMerge) put(mark bookmark, open bool) {
	more := false
	if mark.cursor != nil {
		mark.at, more = mark.cursor.next()
	}

	switch {
	case more && open:
		heap.Push(&m.open, mark)
	case more:
		mark.cursor = nil
		heap.Push(&m.closed, mark)
	}
}

// reopen opens the closed cursors that come next.
func (m *historyMerge) reopen(ctx context.Context) error {
	marks := make([]bookmark, min(len(m.closed), keyBatchSize, cmp.Or(m.query.Limit, keyBatchSize)))
	for i := range marks {
		marks[i] = heap.Pop(&m.closed).(bookmark)
	}

	cursors, err := m.openCursors(ctx, marks)
	if err != nil {
		return err
	}

	err = m.advance(ctx, cursors...)
	for _, mark := range marks {
		m.put(mark, true)
	}

	return err
}

// next returns the next n records, or fewer at the end.
func (m *historyMerge) next(ctx context.Context, n int) (all []backends.Record, err error) {
	if m.query.Limit > 0 {
		n = min(n, m.query.Limit-m.emitted)
	}

	for err == nil && len(all) < n && len(m.open)+len(m.closed) > 0 {
		if m.closedComesFirst() {
			err = m.reopen(ctx)
			continue
		}

		mark := heap.Pop(&m.open).(bookmark)
		t := mark.cursor
		if t.blocked() {
			t.readahead = min(t.readahead, 1+4*maxReadahead/(1+len(m.open))) // the cursors share the memory
			err = m.advance(ctx, t)
			m.put(mark, true)
			continue
		}

		all = append(all, t.pop())
		mark.begun = true

		following, _ := t.next()
		m.put(mark, len(m.open) < maxOpen || !following.Before(mark.at)) // a bookmark cannot part records of one time
	}
	m.emitted += len(all)

	return all, err
}

// closedComesFirst reports whether the next record may belong to a closed cursor. Names tell the time of a refusal only
// to the millisecond, so that is as exact as the order gets with too many cursors open.
func (m *historyMerge) closedComesFirst() bool {
	if len(m.open) == 0 || len(m.closed) == 0 {
		return len(m.open) == 0
	}

	ahead := m.closed[0].at.Sub(m.open[0].at)
	return ahead > time.Millisecond || (ahead > 0 && len(m.open) < 2*maxOpen)
}

// bookmarks is a heap with the latest first.
type bookmarks []bookmark

func (h bookmarks) Len() int { return len(h) }

func (h bookmarks) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *bookmarks) Push(mark any) { *h = append(*h, mark.(bookmark)) }

func (h bookmarks) Less(i, j int) bool {
	order := cmp.Or(h[j].at.Compare(h[i].at), strings.Compare(h[i].key, h[j].key))
	return order < 0 || (order == 0 && h[j].refusals)
}

func (h *bookmarks) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]

	return last
}
