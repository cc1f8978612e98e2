package storeset

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
)

// This file implements status and history queries on a fallback store. Several main stores can
// share a fallback, so each key there normally records which main store has claimed it. The queries
// return the keys claimed by f.main. They also return unclaimed keys, because the next run of such
// a key would claim it and inherit its data.

func (f *fallback) Status(ctx context.Context, keys ...string) (all []backends.State, err error) {
	for e, err := range f.Survey(ctx, core.Selection{Keys: keys, Queues: true}) {
		if err != nil {
			return nil, err
		}
		all = append(all, e.States...)
	}

	return all, nil
}

func (f *fallback) History(ctx context.Context, q backends.Query) ([]backends.Record, error) {
	return survey.Collect(f.Records(ctx, q, core.Selection{Outputs: true}))
}

// selected looks up the keys that match sel in the fallback store, where a key may be stored under
// an alias. It returns the stored names in the order that Survey yields them, and a map from each
// stored name to the original key.
func (f *fallback) selected(ctx context.Context, sel core.Selection) (names []string, keys map[string]string, err error) {
	if len(sel.Keys) == 0 {
		keys, err = f.keys.list(ctx, sel, anyEntry)
		byKey := func(a, b string) int { return strings.Compare(keys[a], keys[b]) }
		return slices.SortedFunc(maps.Keys(keys), byKey), keys, err
	}

	wanted := slices.DeleteFunc(slices.Clone(sel.Keys), func(key string) bool { return !strings.HasPrefix(key, sel.Prefix) })
	names, _, err = f.keys.find(ctx, wanted...)

	keys = map[string]string{}
	for i, name := range names {
		keys[name] = wanted[i]
	}

	return names, keys, err
}

func (f *fallback) Survey(ctx context.Context, sel core.Selection) iter.Seq2[*core.Entry, error] {
	return func(yield func(*core.Entry, error) bool) {
		names, keys, err := f.selected(ctx, sel)
		if err != nil {
			yield(nil, err)
			return
		}
		if len(names) == 0 {
			return
		}

		mapped := sel
		mapped.Keys, mapped.Prefix = names, stem(sel.Prefix)
		if sel.Roster != nil {
			mapped.Roster = func(e *core.Entry) bool { return sel.Roster(entryAs(keys[e.Key], e)) }
		}
		if sel.History != nil {
			mapped.History = func(e *core.Entry, n int) core.Depth { return sel.History(entryAs(keys[e.Key], e), n) }
		}

		for e, err := range f.store.Survey(ctx, mapped) {
			if err == nil {
				e = entryAs(keys[e.Key], e)
				e.Drains = f.ownRules(e.Drains)
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

func (f *fallback) Records(ctx context.Context, q backends.Query, sel core.Selection) iter.Seq2[backends.Record, error] {
	return func(yield func(backends.Record, error) bool) {
		which := core.Selection{Prefix: q.Prefix, Skipped: sel.Skipped}
		if q.Key != "" {
			which.Keys = []string{q.Key}
		}

		names, keys, err := f.selected(ctx, which)
		if err != nil {
			yield(backends.Record{}, err)
			return
		}
		if len(names) == 0 {
			return
		}

		mapped := q
		mapped.Prefix = stem(q.Prefix)
		if len(names) == 1 {
			mapped.Key = names[0]
		} else {
			mapped.Limit = 0 // apply the limit below, after filtering out the records of other main stores
		}

		yielded := 0
		for r, err := range f.store.Records(ctx, mapped, core.Selection{Outputs: sel.Outputs}) {
			r.Key = keys[r.Key]
			if err == nil && r.Key == "" {
				continue
			}

			yielded++
			if !yield(r, err) || yielded == q.Limit {
				return
			}
		}
	}
}

// entryAs returns a copy of e in which key replaces the name used in the fallback.
func entryAs(key string, e *core.Entry) *core.Entry {
	mapped := *e
	mapped.Key = key
	mapped.States = statesAs(key, e.States)
	mapped.Recent = recordsAs(key, e.Recent)
	mapped.Records = recordsAs(key, e.Records)

	return &mapped
}

func statesAs(key string, states []backends.State) []backends.State {
	states = slices.Clone(states)
	for i := range states {
		s := &states[i]
		s.Key = key
		if s.Pause != nil {
			s.Pause = new(*s.Pause)
			s.Pause.Key = key
		}
	}

	return states
}

func recordsAs(key string, records []backends.Record) []backends.Record {
	records = slices.Clone(records)
	for i := range records {
		records[i].Key = key
	}

	return records
}
