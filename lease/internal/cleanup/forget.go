package cleanup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Forget implements core.Cleaner.
func (c *Cleaner) Forget(ctx context.Context, key string, progress func(core.Pruned)) error {
	if err := backends.CheckKey(key); err != nil {
		return err
	}

	known, err := c.invalidate(ctx, key)
	// Clean up even if the key is unknown, because an interrupted Forget may have left documents
	// behind.
	if err == nil {
		p := &pruner{Cleaner: c, PruneOptions: core.PruneOptions{Progress: progress}}
		err = p.cleanDirectories(ctx, func(kind storage.Kind) string { return kind.Dir(key) })
	}
	if err == nil {
		err = c.removeForgotten(ctx, []string{storage.KeyName(key)})
	}

	if err == nil && !known {
		return backends.ErrNotHeld
	}
	return c.store.Explain("forget a key", err)
}

// invalidate is the first step of Forget. It replaces the key's document with a minimal one that
// marks all of the key's existing data as obsolete, and reports whether the key existed.
func (c *Cleaner) invalidate(ctx context.Context, key string) (known bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.store.Timeouts.Request)
	defer cancel()

	err = c.legacy.Operate(ctx, key, func(d *state.Document, at state.Moment) error {
		if d.Gone() {
			return storage.ErrUnchanged
		}

		known = true
		d.IgnorePauses()
		if err := c.inUse(ctx, d, at); err != nil {
			return err
		}

		d.Forget(at)
		return nil
	})
	return known, err
}

// removeForgotten deletes each of the named documents whose key is marked as forgotten.
//
// If a deleted key is used again, its fencing tokens restart from a value based on the current
// time. Tokens must never decrease, so a document is kept if its token is still well above that
// value.
func (c *Cleaner) removeForgotten(ctx context.Context, names []string) error {
	if c.store.Can.Remover == nil {
		return nil
	}

	v, err := c.store.Timed().Load(ctx, names...)
	if err != nil {
		return err
	}

	var minimal []backends.Item
	var wait time.Duration
	var token int64
	for _, it := range v.Items {
		d, err := state.Decode("", it.Data)
		if err != nil || !d.Forgotten() {
			continue
		}
		if left := d.UntilRemovable(c.store.Moment(v)); left < 5*time.Second {
			minimal = append(minimal, it)
			wait, token = max(wait, left), max(token, d.Token)
		}
	}

	if err := c.retire(ctx, token); err != nil {
		return err
	}
	if !retry.Sleep(ctx, wait+state.Drift(wait)) {
		return cmp.Or(ctx.Err(), context.DeadlineExceeded) // see retry.Sleep
	}

	return parallel.Each(len(minimal), func(i int) error {
		err := c.store.Remove(ctx, minimal[i])
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		return storage.IgnoreConflict(err)
	})
}

// retire raises the store-wide minimum for fencing tokens, so that any key created later starts
// above the given token. Call it before deleting a key's document. Runs read the key before they
// read the minimum, so a run that finds the key missing always sees the new minimum.
func (c *Cleaner) retire(ctx context.Context, token int64) error {
	if token == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, c.store.Timeouts.Request)
	defer cancel()

	return c.store.ChangePauseRules(ctx, func(rules *state.PauseRules, _ state.Moment) error {
		if rules.Token >= token {
			return storage.ErrUnchanged
		}

		rules.Token, rules.Did = token, "keys were removed"
		return nil
	})
}

// ForgetRun implements core.Cleaner. It clears the run id's state first in the archive and then
// in the key's document, and starts again on a write conflict.
func (c *Cleaner) ForgetRun(ctx context.Context, key, runID string) error {
	if err := backends.CheckKey(key); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, c.store.Timeouts.ForgetRun)
	defer cancel()

	done := false
	err := c.store.Change(ctx, key, runID, func(d *state.Document, at state.Moment) error {
		r := backends.Request{Key: key, RunID: runID, Rerun: true}
		if err := cmp.Or(d.RunRefusal(r, at), c.legacy.RestoreCopied(ctx, d, r, at)); err != nil {
			return err
		}

		done = done || !d.Runs[runID].Done.IsZero()
		if !done || d.Gone() {
			return backends.ErrNotHeld
		}

		blank := d.ForgetDone(runID, at)

		names := storage.ArchiveNames(key, runID, d.Retention(c.store.Settings).DoneAge, at)
		return parallel.Each(len(names), func(i int) error { return archive.EraseRunState(ctx, c.store, names[i], runID, blank) })
	})
	return c.store.Explain("forget a run", err)
}
