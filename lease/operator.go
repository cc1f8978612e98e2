package lease

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func (b *backend) Break(ctx context.Context, key string, token int64, by string) (broken []backends.State, err error) {
	var d *state.Document
	var at state.Moment
	err = b.legacy.Operate(ctx, key, func(current *state.Document, now state.Moment) (err error) {
		d, at = current, now
		broken, err = d.Unlock(token, by, b.store.Retention, at)
		return err
	})
	if err == nil {
		b.cleaner.AfterRecord(ctx, d, at)
	}
	return broken, b.store.Explain("unlock a key", err)
}

func (b *backend) Pause(ctx context.Context, key string, p backends.Pause) error {
	if err := backends.CheckKey(key); err != nil {
		return err
	}
	return b.store.Explain("pause a key", b.legacy.Operate(ctx, key, func(d *state.Document, at state.Moment) error {
		if err := b.store.CheckPauseLasts(p); err != nil {
			return err
		}
		if p.Bulk && d.Paused(at) && !d.Pause.Bulk {
			return storage.ErrUnchanged
		}

		d.SetPause(p, at)
		return nil
	}))
}

func (b *backend) Resume(ctx context.Context, key string) error {
	return b.store.Explain("resume a key", b.legacy.Operate(ctx, key, func(d *state.Document, at state.Moment) error { return d.Resume(at) }))
}

// ResumeBulk implements backends.BulkResumer.
func (b *backend) ResumeBulk(ctx context.Context, key string) error {
	return b.store.Explain("resume a key", b.store.Change(ctx, key, "", func(d *state.Document, at state.Moment) error {
		if d.Pause == nil || !d.Pause.Bulk {
			return backends.ErrNotHeld
		}
		return d.Resume(at)
	}))
}

// Prune implements backends.Cleaner.
func (b *backend) Prune(ctx context.Context, o backends.PruneOptions) (backends.Pruned, error) {
	return b.cleaner.Prune(ctx, o)
}

// Forget implements backends.Cleaner.
func (b *backend) Forget(ctx context.Context, key string, progress func(backends.Pruned)) error {
	return b.cleaner.Forget(ctx, key, progress)
}

// ForgetRun implements backends.Cleaner.
func (b *backend) ForgetRun(ctx context.Context, key, runID string) error {
	return b.cleaner.ForgetRun(ctx, key, runID)
}
