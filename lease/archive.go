package lease

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// tidy moves old records and run ids out of the key's document. First it writes them where they go, and then it removes them
// here. So a reader who looks here first, and there afterwards, misses nothing. It may fail, or run twice, without harm.
func (b *backend) tidy(ctx context.Context, key string) {
	b.mu.Lock()
	v, ok := b.written[KeyName(key)]
	b.mu.Unlock()
	if !ok {
		return
	}
	d, err := decode(key, v.items[0].Data)
	if err != nil {
		return
	}
	at := b.moment(v)
	if d.Log.fullPage() != nil {
		b.page(ctx, key, &d.Log, at)
	}
	if ids := d.spill(); ids != nil {
		b.archive(ctx, key, d, ids, at)
	}
}

// page writes the oldest records into the next page, or finds that somebody else has. A page never changes.
func (b *backend) page(ctx context.Context, key string, g *runLog, at moment) {
	n, text := g.Next, g.fullPage()
	is, err := b.write(ctx, pageName(key, n), "", text)
	if errors.Is(err, backends.ErrConflict) {
		text = is.items[0].Data
	} else if err != nil {
		return
	}
	keep := g.First
	if g.First < g.Next { // one page in, so one out if it is too old
		if old, err := b.load(ctx, pageName(key, g.First)); err == nil && !slices.ContainsFunc(records(old.items),
			func(r backends.Record) bool { return !tooOld(r, b.keep, at) }) {
			keep++
		}
	}
	var drop []int
	err = b.change(ctx, key, "", true, func(d *document, _ moment) error { drop = d.Log.paged(n, text, keep); return nil })
	if err != nil || len(drop) == 0 {
		return
	}
	names := make([]string, len(drop))
	for i, n := range drop {
		names[i] = pageName(key, n)
	}
	_ = b.store.Delete(ctx, names...) // nobody looks at them any more
}

// period is part of the name of an archived run id. So those that are too old to count can be found without reading them.
const period = 400 * 24 * time.Hour

func runPrefix(key string, n int64) string { return fmt.Sprintf("r/%s/%04d/", escape(key), n) }

// runNames are the names under which a run id may be archived, if that was between since and now. The newest is the first.
func runNames(key, id string, since, now time.Time) (names []string) {
	for p := now.Unix() / int64(period/time.Second); p >= since.Unix()/int64(period/time.Second); p-- {
		names = append(names, fmt.Sprintf("%s%x", runPrefix(key, p), sha256.Sum256([]byte(id))))
	}
	return names
}

// archive moves run ids into documents of their own.
func (b *backend) archive(ctx context.Context, key string, d *document, ids []string, at moment) {
	err := backends.Each(len(ids), func(i int) error {
		return b.archiveRun(ctx, runNames(key, ids[i], at.now, at.now)[0], d.Runs[ids[i]])
	})
	if err != nil {
		return
	}
	_ = b.change(ctx, key, "", true, func(now *document, _ moment) error { now.spilled(d, ids); return nil })
	over := at.now.Add(-b.keep.DoneAge).Unix()/int64(period/time.Second) - 1
	if names, err := b.store.List(ctx, runPrefix(key, over)); err == nil {
		b.deleteSome(ctx, names)
	}
}

// archiveRun writes what is known about a run id, unless something newer is there.
func (b *backend) archiveRun(ctx context.Context, name string, r run) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	v, err := b.write(ctx, name, "", data)
	for errors.Is(err, backends.ErrConflict) {
		var is run
		if err := json.Unmarshal(v.items[0].Data, &is); err != nil || is.Rev >= r.Rev {
			return err
		}
		v, err = b.write(ctx, name, v.items[0].Version, data)
	}
	return err
}

// document reads a key's document, and adds what was archived about the run id.
func (b *backend) document(key, runID string, v view, at moment) (*document, error) {
	d, err := decode(key, v.items[0].Data)
	if err != nil || !d.Moved {
		return d, err
	}
	if _, ok := d.Runs[runID]; !ok {
		for _, archived := range v.items[1:] {
			d.restore(runID, archived.Data, at.now.Add(-b.keep.DoneAge))
		}
	}
	return d, nil
}

// sweepRefusals deletes refusals that nobody will be shown any more. Their names tell which.
func (b *backend) sweepRefusals(ctx context.Context, key string, now time.Time) {
	names, err := b.store.List(ctx, skipName(key, ""))
	if err != nil {
		return
	}
	slices.Sort(names)
	old, _ := slices.BinarySearch(names, skipName(key, timeName(now.Add(-b.keep.Age))))
	b.deleteSome(ctx, names[:max(old, len(names)-b.keep.Runs)])
}

// deleteSome limits how much cleaning a single run does. It picks at random, because other runs may be cleaning too.
func (b *backend) deleteSome(ctx context.Context, names []string) {
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	if names = names[:min(len(names), 64)]; len(names) > 0 {
		_ = b.store.Delete(ctx, names...) // the next one tries again
	}
}

func pageNames(d *document) (names []string) {
	for n := d.Log.First; n < d.Log.Next; n++ {
		names = append(names, pageName(d.Key, n))
	}
	return names
}

// records parses these pages. A page that is missing was dropped in the meantime.
func records(pages []backends.Item) (all []backends.Record) {
	for _, p := range pages {
		if p.Version != "" {
			all = append(all, parsePage(p.Data)...)
		}
	}
	return all
}

// recordOf finds the record of a token that was granted at that time.
func (b *backend) recordOf(ctx context.Context, d *document, token int64, at time.Time) (*backends.Record, error) {
	if r := d.Log.find(token); r != nil {
		return r, nil
	}
	for _, name := range slices.Backward(pageNames(d)) {
		v, err := b.load(ctx, name)
		if err != nil {
			return nil, err
		}
		page := records(v.items)
		if i := slices.IndexFunc(page, func(r backends.Record) bool { return r.Token == token }); i >= 0 {
			return &page[i], nil
		}
		if len(page) > 0 && page[0].EndedAt.Before(at) {
			break
		}
	}
	return nil, nil
}
