package storage

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/jitter"
)

var errNoWrites = &backends.Error{
	Err:    errors.New("it refuses to write a document that nobody else has changed"),
	Remedy: "check that no policy, lock or quota of the store forbids it",
}

// Write swaps a document. A conflict that leaves the version as it was is no lost race, if it happens again and again.
func (c *Client) Write(ctx context.Context, name, version string, data []byte) (View, error) {
	back := backends.Backoff{First: 20 * time.Millisecond, Most: time.Second}

	for try := 1; ; try++ {
		v := View{sent: boottime.Now()}
		item, now, err := c.Raw.Swap(ctx, name, version, data)
		v.Items, v.Now, v.received = []backends.Item{item}, now, boottime.Now()
		if !errors.Is(err, backends.ErrConflict) || item.Version != version {
			return v, err
		}

		if try == 5 || !backends.Sleep(ctx, back.Next()) {
			return v, errNoWrites
		}
	}
}

// Create writes a document unless it exists, and returns what is there now.
func (c *Client) Create(ctx context.Context, name string, data []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()

	v, err := c.Write(ctx, name, "", data)
	if errors.Is(err, backends.ErrConflict) && v.Items[0].Version != "" {
		return v.Items[0].Data, nil
	}
	return data, err
}

// Replace writes a document that is still as it was read, or returns ErrConflict.
func (c *Client) Replace(ctx context.Context, it backends.Item, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()

	_, err := c.Write(ctx, it.Name, it.Version, data)
	return err
}

// Edit reads a document, and writes what f makes of it, until nobody else was faster. For a key's document, use Change.
func (c *Client) Edit(ctx context.Context, name string, f func(backends.Item) ([]byte, error)) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()

	v, err := c.Load(ctx, name)
	if err != nil {
		return err
	}

	for {
		data, err := f(v.Items[0])
		if err != nil || bytes.Equal(data, v.Items[0].Data) {
			return err
		}

		v, err = c.Write(ctx, name, v.Items[0].Version, data)
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// MaxDelete is how many documents are deleted in one request.
const MaxDelete = 64

// DeleteAll deletes documents, whatever their versions.
func (c *Client) DeleteAll(ctx context.Context, names ...string) error {
	for some := range slices.Chunk(names, MaxDelete) {
		bounded, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
		err := c.Raw.Delete(bounded, some...)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// Remove deletes a document that is still as it was read, or returns ErrConflict. It returns errors.ErrUnsupported if the
// store cannot check that.
func (c *Client) Remove(ctx context.Context, it backends.Item) error {
	if c.Can.Remover == nil {
		return errors.ErrUnsupported
	}

	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()
	return c.Can.Remover.Remove(ctx, it.Name, it.Version)
}

// DeleteSome limits how much cleaning a single run does. It picks at random, because other runs may be cleaning too.
func (c *Client) DeleteSome(ctx context.Context, names []string) {
	jitter.Shuffle(names)
	if names = names[:min(len(names), MaxDelete)]; len(names) > 0 {
		_ = c.Raw.Delete(ctx, names...) // the next one tries again
	}
}

// IsTombstone reports whether a document was emptied in order to be deleted. Whatever is written into it now may be lost:
// on a store without conditional deletes, the deletion may be on its way already.
func IsTombstone(it backends.Item) bool { return it.Version != "" && len(it.Data) == 0 }

// IgnoreConflict is for a write that is no longer needed if somebody else was faster.
func IgnoreConflict(err error) error {
	if errors.Is(err, backends.ErrConflict) {
		return nil
	}
	return err
}
