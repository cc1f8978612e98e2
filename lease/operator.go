package lease

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func (b *backend) Break(ctx context.Context, key string, token int64, by string) (broken []backends.State, err error) {
	err = b.unlock(ctx, key, func(d *state.Document, at state.Moment) (err error) {
		broken, err = d.Unlock(token, by, b.store.Retention, at)
		return err
	})
	return broken, err
}

// Unlock implements core.Backend.
func (b *backend) Unlock(ctx context.Context, key string, token int64, by string) (unlocked core.Unlocked, err error) {
	err = b.unlock(ctx, key, func(d *state.Document, at state.Moment) (err error) {
		unlocked, err = d.UnlockWithDelay(token, by, paceOf(b.store).stopNotice, b.store.Retention, at)
		return err
	})
	return unlocked, err
}

func (b *backend) unlock(ctx context.Context, key string, decide storage.Decision) error {
	var d *state.Document
	var at state.Moment
	err := b.legacy.Operate(ctx, key, func(current *state.Document, now state.Moment) error {
		if err := b.legacy.RequireOwnLeases(key); err != nil {
			return err
		}

		d, at = current, now
		return decide(d, at)
	})
	if err == nil {
		b.cleaner.AfterRecord(ctx, d, at)
	}
	return b.store.Explain("unlock a key", err)
}

// Expire implements core.Backend. It leaves cleanup to the run that next acquires the key.
func (b *backend) Expire(ctx context.Context, key, owner string) error {
	return b.store.Explain("end the lease", b.store.Change(ctx, key, "", func(d *state.Document, at state.Moment) error {
		if !d.ExpireLease(owner, b.store.Settings, at) {
			return storage.ErrUnchanged
		}
		return nil
	}))
}

// Prune implements core.Cleaner.
func (b *backend) Prune(ctx context.Context, o core.PruneOptions) (core.Pruned, error) {
	return b.cleaner.Prune(ctx, o)
}

// Forget implements core.Cleaner.
func (b *backend) Forget(ctx context.Context, key string, progress func(core.Pruned)) error {
	return b.cleaner.Forget(ctx, key, progress)
}

// ForgetRun implements core.Cleaner.
func (b *backend) ForgetRun(ctx context.Context, key, runID string) error {
	return b.cleaner.ForgetRun(ctx, key, runID)
}
