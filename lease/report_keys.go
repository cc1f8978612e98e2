package lease

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

const (
	keysAtOnce  = 128  // documents in one request of a report
	namesAtOnce = 1000 // names in one
)

// reporter reads the store for one report. Of all keys it keeps only the names in memory.
type reporter struct {
	backends.Selection
	b        *backend
	timeout  time.Duration // of each request; 0: only the context's
	refusals []string      // the names of all refusals, once a store that has no pages was asked for them
}

// bound returns the context for one request.
func (r *reporter) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, r.timeout)
}

// load reads documents. The view has the store's time of the first one.
func (r *reporter) load(ctx context.Context, names []string) (all view, err error) {
	for some := range slices.Chunk(names, keysAtOnce) {
		ctx, cancel := r.bound(ctx)
		v, err := r.b.load(ctx, some...)
		cancel()
		if err != nil {
			return all, err
		}

		if all.items == nil {
			all = v
		} else {
			all.items = append(all.items, v.items...)
		}
	}

	return all, nil
}

// page returns the first names that begin with prefix and follow after, in order, and whether there may be more.
// A store that has no pages returns all of them.
func (r *reporter) page(ctx context.Context, prefix, after string, limit int) (names []string, more bool, err error) {
	if err := r.b.open(ctx); err != nil {
		return nil, false, err
	}

	pager, pages := r.b.store.(backends.Pager)
	if !pages {
		names, err = r.b.listWhole(ctx, prefix)
		return slices.DeleteFunc(names, func(name string) bool { return name <= after }), false, err
	}

	ctx, cancel := r.bound(ctx)
	defer cancel()

	names, err = pager.ListFrom(ctx, prefix, after, limit)
	return names, len(names) == limit, err
}

// names returns all names that begin with prefix and follow after, in order.
func (r *reporter) names(ctx context.Context, prefix, after string) (all []string, err error) {
	for {
		names, more, err := r.page(ctx, prefix, after, namesAtOnce)
		all = append(all, names...)
		if err != nil || !more {
			return all, err
		}
		after = all[len(all)-1]
	}
}

// keys returns the selected keys.
func (r *reporter) keys(ctx context.Context) (keys []string, err error) {
	if len(r.Keys) > 0 {
		other := func(key string) bool { return !strings.HasPrefix(key, r.Prefix) }
		return slices.DeleteFunc(slices.Clone(r.Keys), other), nil
	}

	names, err := r.names(ctx, KeyName(r.Prefix), "")
	if err == nil && len(names) == 0 {
		return nil, r.requireMigrated(ctx, &document{})
	}

	for _, name := range names {
		key := keyIn(name)
		if key != "" && KeyName(key) == name { // object stores also list folder markers
			keys = append(keys, key)
		}
	}
	slices.Sort(keys) // escaping changes the order

	return keys, err
}

// requireMigrated keeps a store that has only old data from looking empty.
func (r *reporter) requireMigrated(ctx context.Context, d *document) error {
	ctx, cancel := r.bound(ctx)
	defer cancel()
	return r.b.requireMigrated(ctx, d)
}

// snapshot is a key's document at one moment.
type snapshot struct {
	*document
	at      moment
	known   bool
	runs    []backends.Record // in the document, the last written first
	crashes []backends.Record // that nobody has recorded yet
}

// olderSuccess returns the last success, unless it is among the runs.
func (s *snapshot) olderSuccess() *backends.Record {
	good := s.Log.Good
	if good == nil || slices.ContainsFunc(s.runs, func(r backends.Record) bool { return sameRecord(&r, good) }) {
		return nil
	}
	return good
}

func sameRecord(a, b *backends.Record) bool {
	return a.Token == b.Token && (a.Token != 0 || a.EndedAt.Equal(b.EndedAt))
}

// snapshots reads the documents of these keys.
//
// A holder that releases its lease and exits just after the read looks dead. So a holder only counts as dead if it is
// still in a document that was read after its end.
func (r *reporter) snapshots(ctx context.Context, keys []string) ([]*snapshot, error) {
	all, err := r.documents(ctx, keys)
	if len(r.Keys) > 0 {
		for _, s := range all {
			if err := r.requireMigrated(ctx, s.document); err != nil {
				return nil, err
			}
		}
	}

	dead := map[string]bool{}
	for _, s := range all {
		for _, l := range s.Slots {
			if !l.Released && l.died(s.at) {
				dead[l.Proof] = true
			}
		}
	}
	if len(dead) > 0 {
		all, err = r.documents(ctx, keys)
	}

	for _, s := range all {
		s.at.ended = func(proof string) bool { return dead[proof] }
		for _, l := range s.Slots {
			if !l.Recorded && !l.live(s.at) {
				s.crashes = append(s.crashes, l.crashed(s.Key, s.at))
			}
		}
		for _, text := range slices.Backward(s.Log.recent) {
			s.runs = append(s.runs, parse(text))
		}
	}

	return all, err
}

// documents loads and decodes. Unless the keys were named, it leaves out those that are gone or of a newer format.
func (r *reporter) documents(ctx context.Context, keys []string) (all []*snapshot, err error) {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = KeyName(key)
	}

	v, err := r.load(ctx, names)
	if err != nil {
		return nil, err
	}

	named := len(r.Keys) > 0
	for i, item := range v.items {
		d, err := decode(keys[i], item.Data)
		if errors.Is(err, backends.ErrVersion) && !named {
			if r.Skipped != nil {
				r.Skipped(keys[i], err)
			}
			continue
		}
		if err != nil {
			return nil, err
		}

		known := item.Version != "" && !d.forgotten()
		if known || named {
			all = append(all, &snapshot{document: d, at: r.b.moment(v), known: known})
		}
	}

	return all, nil
}

// documents loads the documents of the keys.
func (b *backend) documents(ctx context.Context, keys ...string) (docs []*document, at moment, err error) {
	r := &reporter{b: b, Selection: backends.Selection{Keys: keys}}

	snapshots, err := r.documents(ctx, keys)
	for _, s := range snapshots {
		docs = append(docs, s.document)
		at = s.at
	}

	return docs, at, err
}

func (b *backend) list(ctx context.Context, prefix string) ([]string, error) {
	if err := b.open(ctx); err != nil {
		return nil, err
	}
	return b.store.List(ctx, prefix)
}
