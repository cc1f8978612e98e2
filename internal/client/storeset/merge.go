package storeset

import (
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
)

// merger combines the key listings of a job's secondary stores with the listing of its main store.
// It relies on all stores listing their keys in the same order.
type merger struct {
	set     *Set
	named   bool // the caller selected the keys by name, not by prefix
	cursors []*cursor

	fillGaps func(*core.Entry, *Member) error
}

// cursor iterates over the keys of one secondary store, so that they can be merged with the keys of
// the main store.
type cursor struct {
	*Member
	entry  *core.Entry // the current entry; nil when no entries are left
	next   func() (*core.Entry, error, bool)
	failed func(error)
}

func (c *cursor) advance() {
	var err error
	c.entry, err, _ = c.next()
	if err != nil {
		c.failed(err)
	}
}

func (g *merger) add(m *Member, next func() (*core.Entry, error, bool), failed func(error)) {
	c := &cursor{Member: m, next: next, failed: failed}
	c.advance()
	g.cursors = append(g.cursors, c)
}

// afterAllKeys is a sentinel that sorts after every key, because valid UTF-8 never contains the
// byte 0xff.
const afterAllKeys = "\xff"

// yieldBefore yields the keys that other stores have but the main store lacks, up to but excluding
// the key `end`.
func (g *merger) yieldBefore(end string, yield func(*core.Entry, error) bool) bool {
	for {
		e := &core.Entry{Key: end}
		for _, c := range g.cursors {
			if c.entry != nil && c.entry.Key < e.Key {
				e.Key, e.At = c.entry.Key, c.entry.At
			}
		}
		if e.Key == end {
			return true
		}

		ours := slices.ContainsFunc(g.cursors, func(c *cursor) bool {
			return c.entry != nil && c.entry.Key == e.Key && (g.named || c.belongsTo(g.set, c.entry))
		})

		e.States = []backends.State{{Key: e.Key, State: backends.Free}}
		g.merge(e)
		if ours && e.Known && !yield(e, nil) {
			return false
		}
	}
}

// merge adds to e the data that the other stores have for e.Key. The job's health is later computed
// from the merged entry, so that every command reports the same health.
func (g *merger) merge(e *core.Entry) *core.Entry {
	g.adoptExpectation(e)

	for _, c := range g.cursors {
		if c.entry == nil || c.entry.Key != e.Key {
			continue
		}

		e.Known = e.Known || c.entry.Known
		e.Revision += c.entry.Revision
		e.Recent = unite(e.Recent, c.entry.Recent)
		e.Records = unite(e.Records, c.entry.Records)
		e.Roster = roster.Merge(e.Roster, c.entry.Roster)
		e.Drains = slices.Concat(e.Drains, c.entry.Drains)
		e.Pauses = slices.Concat(e.Pauses, c.entry.Pauses)
		e.States = mergeStates(e.States, c.Member, c.entry.States)
		if e.Remembered.Schedules == nil && c.Is(Backend) {
			e.Remembered, e.LeftBehind = c.entry.Remembered, c.entry.LeftBehind
			e.DoneTwins, e.RefusedTick = c.entry.DoneTwins, c.entry.RefusedTick

			// A store that does not remember a move between zones takes its twins for another zone's.
			if e.RefusedZones == nil || e.Remembered.Schedules != nil {
				e.RefusedZones = c.entry.RefusedZones
			}
		}

		if err := g.fillGaps(e, c.Member); err != nil {
			c.entry = nil
			c.failed(err)
		} else {
			c.advance()
		}
	}

	return e
}

// adoptExpectation gives e the expectations of another store, if the job lists its stores in
// another order than the report. It also takes that store's ticks, because no other store tracks
// the ticks of an expected schedule.
func (g *merger) adoptExpectation(e *core.Entry) {
	for _, c := range g.cursors {
		if e.Expected != nil || c.entry == nil || c.entry.Key != e.Key || !c.Is(Backend) || c.entry.Expected == nil {
			continue
		}

		e.Expected, e.Ticks = c.entry.Expected, c.entry.Ticks
		if e.Known {
			_ = g.fillGaps(e, g.set.Main()) // after an error, the ticks remain listed as missed
		}
	}
}

// mergeStates combines two views of one key: `own` is the state known so far, and `other` is the
// state in the store m. The result shows the key as held or paused if either view does, because one
// store is enough to block a run.
func mergeStates(own []backends.State, m *Member, other []backends.State) []backends.State {
	pause := pauseIn(own)
	if pause == nil && pauseIn(other) != nil {
		pause = new(m.noted(*pauseIn(other)))
	}

	var leases []backends.State
	if own[0].State == backends.Held {
		leases = own
	}
	for _, l := range other {
		known := slices.ContainsFunc(leases, func(s backends.State) bool { return SameRun(s, l) })
		if l.State == backends.Held && m.Is(Leases) && !known {
			leases = append(leases, m.noted(l))
		}
	}

	switch {
	case len(leases) > 0:
		for i := range leases {
			addPause(&leases[i], pause)
		}
		return leases
	case pause != nil && own[0].State == backends.Free:
		return []backends.State{*pause}
	}
	return own
}

// pauseIn returns the State that describes a key's pause, or nil if the key is not paused. `states`
// has one element per lease on the key, or a single element if the key is not held. In both cases,
// the first element shows whether the key is paused.
func pauseIn(states []backends.State) *backends.State {
	if states[0].State == backends.Paused {
		return &states[0]
	}
	return states[0].Pause
}

// addPause attaches a pause from another store to the lease l, unless l already has one.
func addPause(l, pause *backends.State) {
	if pause == nil || l.Pause != nil {
		return
	}

	why := &backends.HeldError{Holder: pause.Holder, Paused: true, Reason: pause.Reason}
	if pause.ExpiresAt != nil {
		why.Until = *pause.ExpiresAt
	}

	l.Pause = pause
	l.AlsoPaused(why)
}

// noted returns s with the store's name appended to its reason.
func (m *Member) noted(s backends.State) backends.State {
	where := "on "
	if m.Is(Fallback) {
		where = "in the fallback "
	} else if m.Is(Record) {
		where = "in the record store "
	}

	s.Reason = strings.TrimPrefix(s.Reason+"; "+where+m.Name(), "; ")
	return s
}
