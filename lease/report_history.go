package lease

import (
	"cmp"
	"container/heap"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// outputsAtOnce is how many records wait to have their outputs read in one request.
const outputsAtOnce = 32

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
		records, err := m.next(ctx, outputsAtOnce)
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

// historyMerge merges the trails of all keys by time. If there are many keys, it first notes only when each was last
// used, and reads it again when the merge has come back to that time.
type historyMerge struct {
	*reporter
	query   backends.Query
	trails  trailHeap
	later   []lastUse // newest first
	emitted int
}

// lastUse is a key whose trails are not open.
type lastUse struct {
	key     string
	at      time.Time // none of its records is later
	refused bool      // it has refusals
}

func (m *historyMerge) start(ctx context.Context) error {
	keys, err := m.keys(ctx)
	if err != nil {
		return err
	}

	for batch := range slices.Chunk(keys, keysAtOnce) {
		trails, err := m.open(ctx, batch, nil)
		if err != nil {
			return err
		}

		for _, t := range trails {
			if len(keys) > keysAtOnce {
				m.postpone(t)
			} else {
				m.trails.add(t)
			}
		}
	}
	slices.SortStableFunc(m.later, func(a, b lastUse) int { return b.at.Compare(a.at) })

	return nil
}

// open returns the trails of these keys. It does not look for refusals of the keys in unrefused.
func (m *historyMerge) open(ctx context.Context, keys []string, unrefused map[string]bool) (all []*trail, err error) {
	snapshots, err := m.snapshots(ctx, keys)
	if err != nil {
		return nil, err
	}

	for _, s := range snapshots {
		if m.asksFor(backends.Runs) {
			all = append(all, m.runsOf(s, m.query))
		}
		if m.asksFor(backends.Refusals) && !unrefused[s.Key] {
			all = append(all, m.refusalsOf(s, m.query))
		}
	}

	return all, m.listRefusals(ctx, all)
}

func (m *historyMerge) asksFor(kind []backends.Outcome) bool {
	ofKind := func(o backends.Outcome) bool { return slices.Contains(kind, o) }
	return m.query.Outcomes == nil || slices.ContainsFunc(m.query.Outcomes, ofKind)
}

// postpone notes when a trail will be needed. The trails of a key must come one after the other.
func (m *historyMerge) postpone(t *trail) {
	at, ok := t.next()
	if !ok {
		return
	}

	if len(m.later) == 0 || m.later[len(m.later)-1].key != t.key {
		m.later = append(m.later, lastUse{key: t.key})
	}

	use := &m.later[len(m.later)-1]
	use.refused = use.refused || t.ofRefusals()
	if at.After(use.at) {
		use.at = at
	}
}

// due reports whether the next record may belong to a postponed key.
func (m *historyMerge) due() bool {
	return len(m.later) > 0 && (len(m.trails) == 0 || m.later[0].at.After(m.trails[0].at))
}

// resume opens the next postponed keys.
func (m *historyMerge) resume(ctx context.Context) error {
	n := min(len(m.later), keysAtOnce, cmp.Or(m.query.Limit, keysAtOnce))

	var keys []string
	unrefused := map[string]bool{}
	for _, use := range m.later[:n] {
		keys = append(keys, use.key)
		unrefused[use.key] = !use.refused
	}
	m.later = m.later[n:]

	trails, err := m.open(ctx, keys, unrefused)
	if err != nil {
		return err
	}

	err = m.advance(ctx, trails...)
	for _, t := range trails {
		m.trails.add(t)
	}

	return err
}

// next returns the next n records, or fewer at the end.
func (m *historyMerge) next(ctx context.Context, n int) (all []backends.Record, err error) {
	if m.query.Limit > 0 {
		n = min(n, m.query.Limit-m.emitted)
	}

	for err == nil && len(all) < n && len(m.trails)+len(m.later) > 0 {
		if m.due() {
			err = m.resume(ctx)
			continue
		}

		t := heap.Pop(&m.trails).(rankedTrail).trail
		if t.blocked() {
			t.stride = min(t.stride, 1+4*longestStride/(1+len(m.trails))) // the trails share the memory
			err = m.advance(ctx, t)
		} else {
			all = append(all, t.pop())
		}
		m.trails.add(t)
	}
	m.emitted += len(all)

	return all, err
}

func (t *trail) ofRefusals() bool {
	_, ok := t.shelf.(*refusalShelf)
	return ok
}

// trailHeap has the trail with the newest record first.
type trailHeap []rankedTrail

type rankedTrail struct {
	*trail
	at time.Time
}

// add leaves out a trail that has ended.
func (h *trailHeap) add(t *trail) {
	if at, ok := t.next(); ok {
		heap.Push(h, rankedTrail{trail: t, at: at})
	}
}

func (h trailHeap) Len() int      { return len(h) }
func (h trailHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *trailHeap) Push(t any)   { *h = append(*h, t.(rankedTrail)) }

func (h trailHeap) Less(i, j int) bool {
	order := cmp.Or(h[j].at.Compare(h[i].at), strings.Compare(h[i].key, h[j].key))
	return order < 0 || order == 0 && h[j].ofRefusals()
}

func (h *trailHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]

	return last
}
