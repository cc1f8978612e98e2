package lease

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// Waiting and cleaning may go on for hours, so the caller's context does not bound their requests. These do.

// fetch is load.
func (b *backend) fetch(ctx context.Context, names ...string) (all view, err error) {
	for some := range slices.Chunk(names, most) {
		v, err := backends.Within(ctx, b.timeout, func(ctx context.Context) (view, error) { return b.load(ctx, some...) })
		if err != nil {
			return view{}, err
		}

		if all.items == nil {
			all = v
		} else {
			all.items = append(all.items, v.items...)
		}
	}
	return all, nil
}

// create writes a document unless it exists, and returns what is there now.
func (b *backend) create(ctx context.Context, name string, data []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()

	v, err := b.write(ctx, name, "", data)
	if errors.Is(err, backends.ErrConflict) && v.items[0].Version != "" {
		return v.items[0].Data, nil
	}
	return data, err
}

// replace writes a document that is still as it was read, or returns ErrConflict.
func (b *backend) replace(ctx context.Context, it backends.Item, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()

	_, err := b.write(ctx, it.Name, it.Version, data)
	return err
}

// edit is change for a document that is not a key's.
func (b *backend) edit(ctx context.Context, name string, f func(backends.Item) ([]byte, error)) error {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()

	v, err := b.load(ctx, name)
	if err != nil {
		return err
	}

	for {
		data, err := f(v.items[0])
		if err != nil || bytes.Equal(data, v.items[0].Data) {
			return err
		}

		v, err = b.write(ctx, name, v.items[0].Version, data)
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// discard deletes documents, whatever their versions.
func (b *backend) discard(ctx context.Context, names ...string) error {
	for some := range slices.Chunk(names, sweepStep) {
		bounded, cancel := context.WithTimeout(ctx, b.timeout)
		err := b.store.Delete(bounded, some...)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// removeIfSame is backends.Remover for any store.
func (b *backend) removeIfSame(ctx context.Context, it backends.Item) error {
	remover, ok := b.store.(backends.Remover)
	if !ok {
		return errors.ErrUnsupported
	}

	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	return remover.Remove(ctx, it.Name, it.Version)
}
