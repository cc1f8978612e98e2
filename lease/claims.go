package lease

import (
	"context"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

var _ core.Claimer = (*backend)(nil)

// Claim implements core.Claimer.
func (b *backend) Claim(ctx context.Context, key string, c core.Claim) (stands core.Claim, err error) {
	if err := backends.CheckKey(key); err != nil {
		return stands, err
	}

	err = b.legacy.Operate(ctx, key, func(d *state.Document, _ state.Moment) error {
		if stands = d.Claim(); stands.Main != "" {
			return storage.ErrUnchanged
		}

		d.SetClaim(c)
		stands = c
		return nil
	})
	return stands, b.store.Explain("claim a key", err)
}

// Claims implements core.Claimer.
func (b *backend) Claims(ctx context.Context, keys ...string) ([]core.Claim, error) {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = storage.KeyName(key)
	}

	v, err := b.store.Timed().Load(ctx, names...)
	if err != nil {
		return nil, b.store.Explain("look up a key", err)
	}

	claims := make([]core.Claim, len(keys))
	for i, key := range keys {
		d, err := state.Decode(key, v.Items[i].Data)
		if err != nil {
			return nil, b.store.Explain("look up a key", err)
		}
		claims[i] = d.Claim()
	}

	return claims, nil
}
