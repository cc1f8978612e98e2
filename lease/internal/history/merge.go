package history

import (
	"cmp"
	"container/heap"
	"context"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// outputBatchSize is the number of records whose saved output is fetched in one request.
const outputBatchSize = 32

// history emits the records that match q, newest first.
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

// historyMerge merges the cursors of all keys by time. To save memory when there are many keys, it
// closes cursors and keeps only their positions, reopening each cursor when the merge reaches its
// position.
type historyMerge struct {
	*reporter
	query        backends.Query
	open, closed bookmarks
	backlogs     bookmarks
	emitted      int
}

// maxOpen is a soft limit on the number of open cursors while the histories of many keys are
// merged. Above the limit, cursors are closed to save memory and reopened when needed. Only tests
// change it.
var maxOpen = 16 * keyBatchSize

// maxBacklogs limits the memory of the backlogs, each of which holds a few thousand records.
const maxBacklogs = 256

// bookmark tracks how far the merge has read one key's runs or refusals, so that the cursor can be
// closed and reopened.
type bookmark struct {
	key      string
	refusals bool
	begun    bool      // true once the cursor has emitted a record
	at       time.Time // upper bound on the times of the remaining records
	cursor   *cursor   // while closed, either nil or rewound
	backlog  *backlog  // set instead of cursor in historyMerge.backlogs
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

		// Load pages until each cursor has a bound. Otherwise the unbounded cursors would precede
		// every record, and the merge would have to open them all concurrently.
		var advanced []*cursor
		cursors, err := m.openCursors(ctx, marks)
		for err == nil && len(cursors) > 0 {
			cursors = slices.DeleteFunc(cursors, func(t *cursor) bool { return !t.unbounded() })
			advanced = append(advanced, cursors...)
			err = m.advance(ctx, cursors...)
		}
		if err != nil {
			return err
		}

		for _, mark := range marks {
			// Closing an advanced cursor would waste the pages that it has loaded.
			keepOpen := len(m.open) < maxOpen && slices.Contains(advanced, mark.cursor)
			m.put(mark, len(keys) <= keyBatchSize || keepOpen)
		}
	}

	return nil
}

func (m *historyMerge) asksFor(kind []backends.Outcome) bool {
	ofKind := func(o backends.Outcome) bool { return slices.Contains(kind, o) }
	return m.query.Outcomes == nil || slices.ContainsFunc(m.query.Outcomes, ofKind)
}

// openCursors opens a history cursor at each saved position in marks, skipping keys that no longer
// exist.
func (m *historyMerge) openCursors(ctx context.Context, marks []bookmark) (all []*cursor, err error) {
	byKey := map[string][]*bookmark{}
	for i, mark := range marks {
		if mark.cursor != nil {
			all = append(all, mark.cursor)
		} else {
			byKey[mark.key] = append(byKey[mark.key], &marks[i])
		}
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

// runsAndGapsOf returns a cursor over a key's runs and missed ticks. No history pages are loaded if
// the query selects only missed ticks.
func (m *historyMerge) runsAndGapsOf(s *snapshot, q backends.Query) *cursor {
	t := m.runsOf(s, q)
	t.offer(m.gaps(s, q)...)
	if !m.asksFor(backends.Runs) {
		t.left = 0
	}

	return t
}

// put adds a bookmark to the merge, unless its cursor has no more records. If `open` is true, the
// bookmark goes onto the heap m.open. Otherwise its cursor is closed, and the bookmark goes onto
// m.closed.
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

// reopen reopens a batch of the cursors that were closed to save memory. It picks those with the
// newest remaining records, because the merge needs them next.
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

	for err == nil && len(all) < n && len(m.open)+len(m.closed)+len(m.backlogs) > 0 {
		first := m.first()
		if m.closedComesBefore(*first) {
			err = m.reopen(ctx)
			continue
		}

		mark := heap.Pop(first).(bookmark)
		if b := mark.backlog; b != nil {
			all = append(all, b.next)

			var more bool
			if more, err = b.advance(); more {
				heap.Push(&m.backlogs, b.bookmark())
			}
			continue
		}

		t := mark.cursor
		if t.blocked() {
			// Reduce the readahead when many cursors are open, to bound the total memory use.
			t.readahead = min(t.readahead, 1+4*maxReadahead/(1+len(m.open)))
			err = m.advance(ctx, t)
			m.put(mark, true)
			continue
		}

		all = append(all, t.pop())
		mark.begun = true
		m.put(mark, true)
		if len(m.open) > maxOpen {
			err = m.closeOldest(mark.at)
		}
	}
	m.emitted += len(all)

	return all, err
}

// closeOldest closes the cursors that the merge will need last, so that busy keys stay open, and
// moves their loaded records to a backlog. It closes a sixteenth of them, because searching for one
// cursor per record would dominate the merge.
//
// A cursor stays open if its next record has the timestamp that was just emitted. A reopened cursor
// finds its position by timestamp, so it could not resume between two such records.
func (m *historyMerge) closeOldest(emitted time.Time) error {
	if !slices.ContainsFunc(m.open[len(m.open)/2:], func(mark bookmark) bool { return mark.at.Before(emitted) }) {
		return nil // the oldest bookmark is a leaf of the heap
	}

	sort.Sort(m.open) // a sorted slice is still a heap

	var loaded []backends.Record
	for keep := len(m.open) - 1 - maxOpen/16; len(m.open) > keep && m.open[len(m.open)-1].at.Before(emitted); {
		mark := m.open.Pop().(bookmark)
		if len(m.backlogs) < maxBacklogs {
			if records := mark.cursor.popLoaded(); len(records) > 0 {
				loaded, mark.begun = append(loaded, records...), true
			}
		}
		m.close(mark)
	}
	if len(loaded) == 0 {
		return nil
	}

	b, err := newBacklog(loaded)
	if err == nil {
		heap.Push(&m.backlogs, b.bookmark())
	}
	return err
}

// close puts mark onto m.closed with its cursor rewound, unless the cursor has no more records.
func (m *historyMerge) close(mark bookmark) {
	t, more := mark.cursor, false
	if mark.at, more = t.next(); !more {
		return
	}

	if !t.rewind(mark.at) {
		mark.cursor = nil
	}
	if t.isBehind(mark.at) { // the records in between may still be in a backlog
		mark.at = t.until
	}
	heap.Push(&m.closed, mark)
}

// first returns m.open or m.backlogs, whichever has the newest bookmark.
func (m *historyMerge) first() *bookmarks {
	if len(m.backlogs) > 0 && (len(m.open) == 0 || m.backlogs[0].precedes(m.open[0])) {
		return &m.backlogs
	}
	return &m.open
}

// closedComesBefore reports whether a closed cursor may have a newer record than all of others, and
// so must be reopened.
//
// If too many cursors are already open, that record must be newer by more than a millisecond. A
// smaller difference may be a rounding error, because some timestamps come from document names,
// which have only millisecond precision.
func (m *historyMerge) closedComesBefore(others bookmarks) bool {
	if len(others) == 0 || len(m.closed) == 0 {
		return len(others) == 0
	}

	ahead := m.closed[0].at.Sub(others[0].at)
	return ahead > time.Millisecond || (ahead > 0 && len(m.open) < 2*maxOpen)
}

func (b bookmark) precedes(other bookmark) bool {
	order := cmp.Or(other.at.Compare(b.at), strings.Compare(b.key, other.key))
	return order < 0 || (order == 0 && other.refusals)
}

// bookmarks is a heap ordered by time, latest first.
type bookmarks []bookmark

func (h bookmarks) Len() int { return len(h) }

func (h bookmarks) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *bookmarks) Push(mark any) { *h = append(*h, mark.(bookmark)) }

func (h bookmarks) Less(i, j int) bool { return h[i].precedes(h[j]) }

func (h *bookmarks) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]

	return last
}
