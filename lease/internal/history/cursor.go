package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// cursor iterates over one key's runs or refusals, newest first, loading documents on demand.
type cursor struct {
	store     string
	query     backends.Query
	now       time.Time         // when the key's document was read
	expiry    time.Time         // records before this time have expired
	until     time.Time         // if set, records after this time have already been emitted
	left      int               // how many more records the retention limit allows
	ready     []backends.Record // loaded records that match the query, newest first
	source    source
	readahead int      // number of documents to load next, if positive; doubles up to maxReadahead
	pending   []origin // retained records in the order of loading; pop trims the emitted ones
	rewound   bool     // if true, left already excludes the records after until
}

// origin identifies a record, and the checkpoint from which its source loads it again.
type origin struct {
	ended  time.Time
	token  int64
	reload checkpoint // nil for a record in the key's document
}

// checkpoint moves a source back to an earlier position, and frees as much of its memory as
// possible. The caller must have emitted all records that ended after until.
type checkpoint func(until time.Time)

// source provides the documents that a cursor has not loaded yet.
type source interface {
	// newest returns an upper bound on the times of the remaining records. ok is false if no
	// documents remain.
	newest() (at time.Time, ok bool)

	// take removes the newest n documents from the source and returns their names.
	take(n int) []string

	// open parses items and returns their records, newest first, omitting duplicates of records
	// already returned.
	open(items []backends.Item) []backends.Record

	// checkpoint returns a checkpoint for the document that take will return next.
	checkpoint() checkpoint
}

// maxReadahead is how many documents one step of a cursor may load.
const maxReadahead = 64

func (r *reporter) newCursor(s *snapshot, q backends.Query, from source) *cursor {
	keep := s.Retention(r.store.Retention)
	t := &cursor{store: r.store.Name(), query: q, now: s.at.Now, left: keep.Runs, source: from}
	if r.expiredToo {
		t.left = max(t.left, backends.DefaultKeep.Runs)
	} else {
		t.expiry = s.at.Now.Add(-keep.Age)
	}

	return t
}

// oldest returns the time before which records are expired or outside the query.
func (c *cursor) oldest() time.Time { return schedule.Latest(c.expiry, c.query.Since) }

// offer adds the records that match the query to c.ready.
func (c *cursor) offer(records ...backends.Record) {
	for _, rec := range records {
		if c.query.Matches(rec) {
			rec.Backend = cmp.Or(rec.Backend, c.store)
			c.ready = append(c.ready, rec)
		}
	}

	slices.SortStableFunc(c.ready, core.NewestFirst)
	c.skipTo(c.until)
}

// skipTo discards the records that ended later than the given time. A zero time discards nothing.
func (c *cursor) skipTo(until time.Time) {
	c.until = until
	for !until.IsZero() && len(c.ready) > 0 && c.ready[0].EndedAt.After(until) {
		c.pop()
	}
}

// retained filters out the records that exceed the retention limits on age and count. For each
// record that it keeps, it decrements c.left, the number of records still allowed. It ignores the
// query, so that every query selects from the same records.
func (c *cursor) retained(records []backends.Record, reload checkpoint) (kept []backends.Record) {
	for _, rec := range records {
		counted := c.rewound && rec.EndedAt.After(c.until)
		if c.left > 0 && !rec.EndedAt.Before(c.expiry) && !counted {
			kept = append(kept, rec)
			c.pending = append(c.pending, origin{rec.EndedAt, rec.Token, reload})
			c.left--
		}
	}

	return kept
}

// unread returns an upper bound on the times of the records not yet loaded. ok is false if nothing
// more needs to be loaded.
func (c *cursor) unread() (at time.Time, ok bool) {
	at, ok = c.source.newest()
	return at, ok && c.left > 0 && !at.Before(c.oldest())
}

// blocked reports whether more documents must be loaded before the next record can be determined.
func (c *cursor) blocked() bool {
	at, ok := c.unread()
	return ok && (len(c.ready) == 0 || at.After(c.ready[0].EndedAt))
}

// unbounded reports whether documents must be loaded before anything is known about the time of the
// next record.
func (c *cursor) unbounded() bool {
	at, _ := c.unread()
	return c.blocked() && !at.Before(c.now)
}

// next returns the end time of the cursor's next record, or an upper bound on that time if more
// documents must be loaded first. ok is false if no records remain.
func (c *cursor) next() (at time.Time, ok bool) {
	if c.blocked() || len(c.ready) == 0 {
		return c.unread()
	}
	return c.ready[0].EndedAt, true
}

func (c *cursor) pop() backends.Record {
	rec := c.ready[0]
	c.ready = c.ready[1:]
	for len(c.pending) > 0 && c.pending[0].ended.After(rec.EndedAt) {
		c.pending = c.pending[1:]
	}

	return rec
}

// popLoaded pops up to two pages of the records that need no further read. It never stops
// between two records with the same time, because a cursor is reopened by time.
func (c *cursor) popLoaded() (records []backends.Record) {
	unread, hasUnread := c.unread()

	n := 0
	for i, rec := range c.ready[:min(len(c.ready), 2*state.PageSize)] {
		if hasUnread && !rec.EndedAt.After(unread) {
			break
		}
		if i+1 == len(c.ready) || c.ready[i+1].EndedAt.Before(rec.EndedAt) {
			n = i + 1
		}
	}

	for range n {
		records = append(records, c.pop())
	}
	return records
}

// isBehind reports whether at is later than the position at which the cursor was last closed. That
// can happen while the cursor is blocked, because next then returns only an upper bound.
func (c *cursor) isBehind(at time.Time) bool { return !c.until.IsZero() && at.After(c.until) }

// rewind frees the loaded records, so that the cursor takes little memory while it is closed. All
// records that ended after at must have been emitted, and no others. rewind returns false if the
// cursor must be discarded instead, as when a record from the key's document remains.
//
// The source returns to the first document that has a remaining record. From there it loads both
// remaining and emitted records again, which c.until tells apart.
func (c *cursor) rewind(at time.Time) bool {
	if c.isBehind(at) {
		if !c.rewound { // c.left does not yet exclude the records in between
			return false
		}
		at = c.until
	}

	remaining := slices.DeleteFunc(c.pending, func(o origin) bool { return o.ended.After(at) })
	reload := c.source.checkpoint()
	if len(remaining) > 0 {
		reload = remaining[0].reload
	}
	if reload == nil {
		return false
	}
	reload(at)

	// Keep what the source cannot load again: the last success, new crashes and missed ticks.
	c.ready = slices.Clone(slices.DeleteFunc(c.ready, func(rec backends.Record) bool {
		return slices.ContainsFunc(remaining, func(o origin) bool { return o.token == rec.Token && o.ended.Equal(rec.EndedAt) })
	}))
	c.left += len(remaining) // retained counts them again
	c.pending, c.until, c.rewound, c.readahead = nil, at, true, 0

	return true
}

// advance loads the next batch of documents for each cursor that needs more data.
func (r *reporter) advance(ctx context.Context, cursors ...*cursor) error {
	names, checkpoints := make([][]string, len(cursors)), make([]checkpoint, len(cursors))
	for i, t := range cursors {
		if t.blocked() {
			checkpoints[i] = t.source.checkpoint()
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
		t.offer(t.retained(t.source.open(v.Items[:n]), checkpoints[i])...)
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
