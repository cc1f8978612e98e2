package cleanup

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
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/lease/internal/legacy"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// pruner holds the state of one Prune call. It scans the key documents first and the remaining
// directories afterwards. Because it reads in batches, memory use is independent of the store's
// size, and keys with nothing to prune need no individual requests.
type pruner struct {
	*Cleaner
	core.PruneOptions

	// retiring is a one-element semaphore that guards retired and retireErr.
	retiring  chan struct{}
	retired   int64 // a lower bound for the fencing tokens of new keys, already stored by retire
	retireErr error

	minimal atomic.Bool // true if documents of forgotten keys remain to be deleted
	mu      sync.Mutex
	sum     core.Pruned
	removed map[string]bool // for each key in the audit log, whether it was removed as idle
}

// Prune implements core.Cleaner.
func (c *Cleaner) Prune(ctx context.Context, o core.PruneOptions) (core.Pruned, error) {
	p := &pruner{Cleaner: c, PruneOptions: o, retiring: make(chan struct{}, 1)}
	if err := p.loadAuditedKeys(ctx); err != nil {
		return core.Pruned{}, c.store.Explain("prune", err)
	}

	prefix := func(kind storage.Kind) string { return kind.Prefix(o.Prefix) }

	err := p.eachKey(ctx, prefix(storage.Keys), func(s *sweeper, it backends.Item, _ []string) error { return p.pruneKey(ctx, s, it) })
	if err == nil {
		err = p.cleanDirectories(ctx, prefix)
	}
	if err == nil {
		err = p.pruneAuditLog(ctx)
	}
	if err == nil && p.minimal.Load() && !o.DryRun {
		err = p.eachBatch(ctx, prefix(storage.Keys), func(keys []string, _ map[string][]string) error {
			return c.removeForgotten(ctx, keys)
		})
	}
	return p.sum, c.store.Explain("prune", err)
}

// eachBatch lists the documents under prefix, groups them by key, and calls f with one batch of
// keys at a time. Each element k of keys is a document name as returned by storage.KeyName, and
// listed[k] holds the names of the documents found for that key.
func (p *pruner) eachBatch(ctx context.Context, prefix string, f func(keys []string, listed map[string][]string) error) error {
	for names, err := range p.store.Scan(ctx, prefix, storage.ListSize) {
		if err != nil {
			return err
		}

		listed := map[string][]string{}
		for _, name := range names {
			if key := storage.KeyOf(name); key != "" && !strings.HasSuffix(name, "/") && (p.Only == nil || p.Only(key)) {
				listed[storage.KeyName(key)] = append(listed[storage.KeyName(key)], name)
			}
		}

		for keys := range slices.Chunk(slices.Sorted(maps.Keys(listed)), storage.MaxLoad) {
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

// pruneWorkers is the number of keys pruned concurrently. Each worker may itself send concurrent
// requests.
const pruneWorkers = 8

// eachKey lists the documents under prefix, groups them by the key that they belong to, and calls f
// for each group. The function f receives a sweeper for the key, the key's main document, and the
// names of the documents in the group.
func (p *pruner) eachKey(ctx context.Context, prefix string, f func(*sweeper, backends.Item, []string) error) error {
	return p.eachBatch(ctx, prefix, func(keys []string, listed map[string][]string) error {
		v, rules, err := p.store.Timed().LoadKeys(ctx, keys...)
		if err != nil {
			return err
		}

		return parallel.Each(pruneWorkers, func(worker int) error {
			for i := worker; i < len(keys); i += pruneWorkers {
				d, err := state.Decode(storage.KeyOf(keys[i]), v.Items[i].Data)
				if err != nil {
					if storage.Keys.Has(prefix) {
						p.locked(func() { p.sum.Skipped++ })
					}
					continue
				}

				d.Rules = rules
				s := p.sweeper(d, p.store.Moment(v))
				if err := f(s, v.Items[i], listed[keys[i]]); err != nil {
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

func (p *pruner) sweeper(d *state.Document, at state.Moment) *sweeper {
	s := p.Cleaner.sweeper(d, at)
	s.limit, s.dry = math.MaxInt, p.DryRun
	if p.Keep != nil {
		p.locked(func() { s.retention = d.Retention(p.Keep(d.Key)) })
	}
	return s
}

// pruneKey removes the key if it is idle, and compacts it otherwise.
func (p *pruner) pruneKey(ctx context.Context, s *sweeper, it backends.Item) error {
	if s.d.Gone() {
		p.minimal.Store(true)
		return nil
	}
	p.locked(func() { p.sum.Keys++ })

	idle, err := s.idle(ctx, p.Idle)
	if err != nil {
		return err
	}
	if !idle {
		if !p.DryRun && s.rosterAtRisk() && s.d.Scheduled() {
			_ = s.saveRoster(ctx) // a failure to update the roster must not prevent pruning
		}
		return s.compact(ctx, false)
	}

	if !p.DryRun {
		if err := p.removeKey(ctx, s.d, it, s.at); err != nil {
			return storage.IgnoreConflict(err) // a conflict means that the key is in use again
		}
	}

	p.locked(func() {
		p.sum.Idle++
		if _, hasActs := p.removed[s.d.Key]; hasActs {
			p.removed[s.d.Key] = true
		}
		if p.OnIdle != nil {
			p.OnIdle(s.d.Key)
		}
	})
	return nil
}

// removeKey removes an idle key. If the key has no archived data and is already safe to delete (see
// UntilRemovable), removeKey deletes its document. Otherwise it only marks the key as removed, and
// leaves the deletion to later steps of Prune.
func (p *pruner) removeKey(ctx context.Context, d *state.Document, it backends.Item, at state.Moment) error {
	if !d.Archived && d.Log.Next == 0 && d.UntilRemovable(at) <= 0 {
		if err := p.retireOnce(ctx, d.Token, at); err != nil {
			return err
		}

		err := p.store.Remove(ctx, it)
		if !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}

	p.minimal.Store(true)
	d.Forget(at)
	return p.store.Replace(ctx, it, d.Encode(at))
}

// retireOnce retires token unless another worker has done so. The workers share one write and its
// error, because concurrent writes of the same document would conflict.
func (p *pruner) retireOnce(ctx context.Context, token int64, at state.Moment) error {
	p.retiring <- struct{}{}
	defer func() { <-p.retiring }()

	if token > p.retired && p.retireErr == nil {
		p.retired = at.Early.UnixMicro() // tokens are timestamps, so this one value exceeds those of all idle keys
		p.retireErr = p.retire(ctx, p.retired)
	}
	return p.retireErr
}

// cleanDirectories cleans every kind of per-key document. It scans only the documents whose names
// start with prefix(kind).
func (p *pruner) cleanDirectories(ctx context.Context, prefix func(storage.Kind) string) error {
	for _, directory := range directories {
		err := p.eachKey(ctx, prefix(directory.kind), func(s *sweeper, _ backends.Item, names []string) error {
			// A real prune has removed the idle keys by this point, but a dry run has not. Mark an
			// idle key as removed in memory, so that the dry run counts the same documents that a
			// real prune would delete.
			if p.DryRun && !s.d.Gone() {
				idle, err := s.idle(ctx, p.Idle)
				if err != nil {
					return err
				}
				if idle {
					s.d.Forget(s.at)
					s.d.Rev = s.d.Forgot.Rev
				}
			}

			return directory.clean(s, ctx, names)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// idle reports whether the key has been unused for the given duration and can be removed. A key is
// never idle while it is held, is paused or has waiters. Nor is it idle while the store must still
// remember that one of the key's run ids was attempted or completed.
func (s *sweeper) idle(ctx context.Context, unused time.Duration) (bool, error) {
	d := s.d
	if unused == 0 || d.LastUse().After(s.at.Early.Add(-unused)) {
		return false, nil
	}

	for _, runState := range d.Runs {
		if runState.Started() && d.Retains(runState, s.retention, s.at) {
			return false, nil
		}
	}
	if legacy.HasCopiedSuccess(d, s.runStatesSince()) {
		return false, nil
	}

	bounded, cancel := context.WithTimeout(ctx, s.store.Timeouts.Request)
	defer cancel()
	err := s.inUse(bounded, d, s.at)
	if backends.IsRefusal(err) {
		return false, nil
	}
	if err != nil || !d.Archived {
		return err == nil, err
	}

	started, err := s.anyArchivedStarted(ctx)
	return !started, err
}
