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

// Expire implements backends.Expirer. It leaves cleanup to the run that next acquires the key.
func (b *backend) Expire(ctx context.Context, key, owner string) error {
	return b.store.Explain("end the lease", b.store.Change(ctx, key, "", func(d *state.Document, at state.Moment) error {
		if !d.ExpireLease(owner, b.store.Settings, at) {
			return storage.ErrUnchanged
		}
		return nil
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
