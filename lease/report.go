package lease

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// Status counts the waiting runs last, since they come and go.
func (b *backend) Status(ctx context.Context, keys ...string) (all []backends.State, err error) {
	docs, at, err := b.documents(ctx, keys...)
	if err != nil {
		return nil, b.fail("read the status", err)
	}
	if len(keys) == 0 {
		slices.SortFunc(docs, func(a, b *document) int { return strings.Compare(a.Key, b.Key) })
	}
	for _, d := range docs {
		all = append(all, d.states(at)...)
	}
	return all, b.fail("read the status", b.countWaiting(ctx, all, keys))
}

// documents loads the documents of the keys, or of all keys.
func (b *backend) documents(ctx context.Context, keys ...string) (docs []*document, at moment, err error) {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = KeyName(key)
	}
	if len(keys) == 0 {
		if names, err = b.list(ctx, "k/"); err != nil || len(names) == 0 {
			return nil, at, err
		}
	}
	v, err := b.load(ctx, names...)
	if err != nil {
		return nil, at, err
	}
	for i, it := range v.items {
		if len(keys) == 0 && it.Version == "" {
			continue
		}
		key := ""
		if len(keys) > 0 {
			key = keys[i]
		}
		d, err := decode(key, it.Data)
		if err != nil {
			return nil, at, err
		}
		docs = append(docs, d)
	}
	return docs, b.moment(v), nil
}

func (b *backend) list(ctx context.Context, prefix string) ([]string, error) {
	if err := b.open(ctx); err != nil {
		return nil, err
	}
	return b.store.List(ctx, prefix)
}

// History reads the documents before the pages, see tidy.
func (b *backend) History(ctx context.Context, q backends.Query) ([]backends.Record, error) {
	all, err := b.history(ctx, q)
	if err != nil {
		return nil, b.fail("read the history", err)
	}
	slices.SortStableFunc(all, newest)
	all = q.Select(all)
	return all, b.fail("read the history", b.readOutputs(ctx, all))
}

func newest(a, b backends.Record) int { return b.EndedAt.Compare(a.EndedAt) }

func (b *backend) history(ctx context.Context, q backends.Query) (all []backends.Record, err error) {
	var keys []string
	if q.Key != "" {
		keys = []string{q.Key}
	}
	docs, at, err := b.documents(ctx, keys...)
	if err != nil {
		return nil, err
	}
	refusals, err := b.refusals(ctx, q)
	if err != nil {
		return nil, err
	}
	for _, d := range docs {
		log, err := b.logged(ctx, d, q)
		if err != nil {
			return nil, err
		}
		all = append(all, d.history(log, b.keep, at)...)
		some := slices.DeleteFunc(refusals[d.Key], func(r backends.Record) bool { return tooOld(r, b.keep, at) })
		slices.SortFunc(some, newest)
		all = append(all, some[:min(len(some), cmp.Or(d.Log.Runs, b.keep.Runs))]...)
	}
	for i := range all {
		all[i].Backend = cmp.Or(all[i].Backend, b.Name())
	}
	return all, nil
}

// logged returns the records of finished runs that q may ask for, oldest first. It reads the newest pages first, and stops when there
// are enough, or at a page without anything new.
func (b *backend) logged(ctx context.Context, d *document, q backends.Query) (all []backends.Record, err error) {
	if !asks(q, false) {
		return nil, nil
	}
	for _, l := range d.Log.recent {
		all = append(all, parse(l))
	}
	names, oldest, n := pageNames(d), all[:min(len(all), pageSize)], 4
	if q.Since.IsZero() && q.Limit == 0 {
		n = len(names)
	}
	for ; len(names) > 0 && slices.ContainsFunc(oldest, func(r backends.Record) bool { return !r.EndedAt.Before(q.Since) }) && !enough(q, all); n *= 4 {
		cut := max(0, len(names)-n)
		v, err := b.load(ctx, names[cut:]...)
		if err != nil {
			return nil, err
		}
		all, oldest, names = append(records(v.items), all...), records(v.items[:1]), names[:cut]
	}
	return all, nil
}

// asks reports whether q asks for refusals, or for runs.
func asks(q backends.Query, refusals bool) bool {
	return q.Outcomes == nil || slices.ContainsFunc(q.Outcomes, func(o backends.Outcome) bool { return o.Refusal() == refusals })
}

// enough reports whether q gets as many records as it asks for. A few more may be there twice, see history.
func enough(q backends.Query, all []backends.Record) bool {
	n := 0
	for _, r := range all {
		if q.Matches(r) {
			n++
		}
	}
	return q.Limit > 0 && n >= q.Limit+pageSize
}

// refusals returns the refusals that q may ask for, by key.
func (b *backend) refusals(ctx context.Context, q backends.Query) (map[string][]backends.Record, error) {
	if !asks(q, true) {
		return nil, nil
	}
	prefix := "s/"
	if q.Key != "" {
		prefix = skipName(q.Key, "")
	}
	names, err := b.list(ctx, prefix)
	if err != nil {
		return nil, err
	}
	if !q.Since.IsZero() {
		first := timeName(q.Since)
		names = slices.DeleteFunc(names, func(name string) bool { return name[strings.LastIndexByte(name, '/')+1:] < first })
	}
	most := b.keep.Runs
	if q.Limit > 0 && (q.Outcomes == nil || len(q.Outcomes) == len(backends.Refusals) && !asks(q, false)) {
		most = min(most, q.Limit)
	}
	if q.Key != "" && len(names) > most {
		slices.Sort(names)
		names = names[len(names)-most:]
	}
	v, err := b.load(ctx, names...)
	all := map[string][]backends.Record{}
	for _, it := range v.items {
		if it.Version != "" {
			r := parse(string(it.Data))
			all[r.Key] = append(all[r.Key], r)
		}
	}
	return all, err
}
