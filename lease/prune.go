package lease

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// listSize is how many names are asked for at once.
const listSize = 4096

// pruner goes through the keys, and then through each of the other folders. So its memory does not grow with the store,
// and a key that needs nothing costs no request of its own.
type pruner struct {
	b *backend
	backends.PruneOptions

	minimal atomic.Bool // there are documents of forgotten keys
	mu      sync.Mutex
	sum     backends.Pruned
}

// Prune implements backends.Cleaner.
func (b *backend) Prune(ctx context.Context, o backends.PruneOptions) (backends.Pruned, error) {
	if _, err := backends.Within(ctx, b.timeout, b.Now); err != nil {
		return backends.Pruned{}, b.fail("prune", err)
	}

	p := &pruner{b: b, PruneOptions: o}
	prefix := escape(o.Prefix)

	err := p.eachKey(ctx, "k/"+prefix, func(s *sweeper, it backends.Item, _ []string) error { return p.pruneKey(ctx, s, it) })
	if err == nil {
		err = p.cleanFolders(ctx, prefix)
	}
	if err == nil && p.minimal.Load() && !o.DryRun {
		err = p.eachBatch(ctx, "k/"+prefix, func(keys []string, _ map[string][]string) error {
			return b.removeForgotten(ctx, keys)
		})
	}
	return p.sum, b.fail("prune", err)
}

// eachBatch lists names, and calls f with the names of some keys' documents and what was listed for each.
func (p *pruner) eachBatch(ctx context.Context, prefix string, f func(keys []string, listed map[string][]string) error) error {
	for names, err := range p.b.everyName(ctx, prefix, listSize) {
		if err != nil {
			return err
		}

		listed := map[string][]string{}
		for _, name := range names {
			if key := keyIn(name); key != "" && !strings.HasSuffix(name, "/") {
				listed[KeyName(key)] = append(listed[KeyName(key)], name)
			}
		}

		for keys := range slices.Chunk(slices.Sorted(maps.Keys(listed)), most) {
			if err := f(keys, listed); err != nil {
				return err
			}
			if p.Progress != nil {
				p.Progress(p.sum)
			}
		}
	}
	return nil
}

// pruneWorkers is how many keys are worked on at once. Each may send many requests at once itself.
const pruneWorkers = 8

// eachKey lists names, and calls f for each key that has some, with its document.
func (p *pruner) eachKey(ctx context.Context, prefix string, f func(*sweeper, backends.Item, []string) error) error {
	return p.eachBatch(ctx, prefix, func(keys []string, listed map[string][]string) error {
		v, err := p.b.fetch(ctx, keys...)
		if err != nil {
			return err
		}

		return backends.Each(pruneWorkers, func(worker int) error {
			for i := worker; i < len(keys); i += pruneWorkers {
				d, err := decode(keyIn(keys[i]), v.items[i].Data)
				if err != nil {
					if strings.HasPrefix(prefix, "k/") {
						p.locked(func() { p.sum.Skipped++ })
					}
					continue
				}

				s := p.sweeper(d, p.b.moment(v))
				if err := f(s, v.items[i], listed[keys[i]]); err != nil {
					return err
				}
				p.locked(func() { p.sum.Documents += s.changed })
			}
			return nil
		})
	})
}

func (p *pruner) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *pruner) sweeper(d *document, at moment) *sweeper {
	s := p.b.sweeper(d, at)
	s.limit, s.dry = math.MaxInt, p.DryRun
	if p.Keep != nil {
		p.locked(func() { s.keep = d.keep(p.Keep(d.Key)) })
	}
	return s
}

// pruneKey removes a key that is idle, and compacts any other.
func (p *pruner) pruneKey(ctx context.Context, s *sweeper, it backends.Item) error {
	if s.d.gone() {
		p.minimal.Store(true)
		return nil
	}
	p.locked(func() { p.sum.Keys++ })

	idle, err := s.idle(ctx, p.Idle)
	if err != nil {
		return err
	}
	if !idle {
		return s.compact(ctx, false)
	}

	if !p.DryRun {
		if err := p.removeKey(ctx, s.d, it, s.at); err != nil {
			return ignoreConflict(err) // it is in use again
		}
	}

	p.locked(func() {
		p.sum.Idle++
		if p.OnIdle != nil {
			p.OnIdle(s.d.Key)
		}
	})
	return nil
}

// removeKey begins to forget a key. One without an archive needs no minimal document.
func (p *pruner) removeKey(ctx context.Context, d *document, it backends.Item, at moment) error {
	if !d.Moved && d.Log.Next == 0 && d.untilRemovable(at) <= 0 {
		err := p.b.removeIfSame(ctx, it)
		if !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}

	p.minimal.Store(true)
	d.forget(at)
	return p.b.replace(ctx, it, d.encode(at))
}

// cleanFolders cleans all other documents of the keys whose escaped names begin with prefix.
func (p *pruner) cleanFolders(ctx context.Context, prefix string) error {
	for _, folder := range folders {
		err := p.eachKey(ctx, folder+prefix, func(s *sweeper, _ backends.Item, names []string) error {
			if p.DryRun && !s.d.gone() { // an idle key would be gone by now
				idle, err := s.idle(ctx, p.Idle)
				if err != nil {
					return err
				}
				if idle {
					s.d.forget(s.at)
					s.d.Rev = s.d.Forgot.Rev
				}
			}

			return s.clean(ctx, folder, names)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// idle reports whether the key was not used for so long, and has no lease, pause, waiter or done-mark.
func (s *sweeper) idle(ctx context.Context, unused time.Duration) (bool, error) {
	d := s.d
	if unused == 0 || d.lastUse().After(s.at.early.Add(-unused)) {
		return false, nil
	}

	for _, mark := range d.Runs {
		if !mark.Done.IsZero() && d.counts(mark, s.keep, s.at) {
			return false, nil
		}
	}
	if g := d.Log.Good; g != nil && g.Backend != "" && g.RunID != "" && g.EndedAt.After(s.marksSince()) {
		return false, nil // see restoreCopied
	}

	bounded, cancel := context.WithTimeout(ctx, s.b.timeout)
	defer cancel()
	err := s.b.refusal(bounded, d, backends.Request{Key: d.Key, Slots: 1}, nil, s.at)
	if backends.Positive(err) {
		return false, nil
	}
	if err != nil || !d.Moved {
		return err == nil, err
	}

	done, err := s.anyArchivedDone(ctx)
	return !done, err
}

// lastUse is when the key last had a run or a pause. Cleaning is no use.
func (d *document) lastUse() time.Time {
	var times []time.Time
	if r := d.Log.newest(func(backends.Record) bool { return true }); r != nil {
		times = append(times, r.EndedAt)
	}
	if r := d.Log.Unanswered; r != nil {
		times = append(times, r.EndedAt)
	}
	for _, l := range d.Slots {
		times = append(times, l.Renewed, l.Hold)
	}
	for _, p := range d.Pauses {
		times = append(times, p.Until)
	}
	if d.Pause != nil {
		times = append(times, d.Pause.Until)
	}

	if len(times) == 0 {
		return time.UnixMicro(d.Rev)
	}
	return latest(times...)
}

// anyArchivedDone reports whether the archives have a done-mark that counts.
func (s *sweeper) anyArchivedDone(ctx context.Context) (bool, error) {
	for _, folder := range []string{"t/", "r/"} {
		for names, err := range s.b.everyName(ctx, folder+escape(s.d.Key)+"/", most) {
			if err != nil {
				return false, err
			}

			v, err := s.b.fetch(ctx, names...)
			if err != nil || slices.ContainsFunc(v.items, s.hasDone) {
				return true, err
			}
		}
	}
	return false, nil
}

func (s *sweeper) hasDone(it backends.Item) bool {
	if strings.HasPrefix(it.Name, "r/") {
		mark, _ := archivedMark(it, "")
		return !mark.Done.IsZero() && s.d.counts(mark, s.keep, s.at)
	}

	for _, text := range parseTicks(it.Data) {
		if day := parseDay(text); day.anyDone() && s.d.counts(day.newest, s.keep, s.at) {
			return true
		}
	}
	return false
}
