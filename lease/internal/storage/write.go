package storage

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/jitter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

var errNoWrites = &backends.Error{
	Err:    errors.New("the store rejects writes as conflicts although the document has not changed"),
	Remedy: "check whether a policy, lock or quota on the store blocks writes",
}

// Write performs a compare-and-swap. If the store repeatedly reports a conflict although the
// version is unchanged, it is rejecting writes, and Write returns errNoWrites.
func (c *Client) Write(ctx context.Context, name, version string, data []byte) (View, error) {
	back := backoff.Delays{First: 20 * time.Millisecond, Most: time.Second}

	for try := 1; ; try++ {
		v := View{sent: boottime.Now()}
		item, now, err := c.Raw.Swap(ctx, name, version, data)
		v.Items, v.Now, v.received = []backends.Item{item}, now, boottime.Now()
		if !errors.Is(err, backends.ErrConflict) || item.Version != version {
			return v, err
		}

		if try == 5 || !retry.Sleep(ctx, back.Next()) {
			return v, errNoWrites
		}
	}
}

// Create writes a document unless it already exists, and returns the stored contents in either
// case.
func (c *Client) Create(ctx context.Context, name string, data []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()

	v, err := c.Write(ctx, name, "", data)
	if errors.Is(err, backends.ErrConflict) && v.Items[0].Version != "" {
		return v.Items[0].Data, nil
	}
	return data, err
}

// Replace overwrites a document, or returns ErrConflict if the document has changed since it was
// read.
func (c *Client) Replace(ctx context.Context, it backends.Item, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()

	_, err := c.Write(ctx, it.Name, it.Version, data)
	return err
}

// Edit applies f to the named document and writes the result, retrying on conflict. For a key's
// document, use Change.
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

// Remove deletes a document, or returns ErrConflict if the document has changed since it was read.
// It returns errors.ErrUnsupported if the store has no conditional delete.
func (c *Client) Remove(ctx context.Context, it backends.Item) error {
	if c.Can.Remover == nil {
		return errors.ErrUnsupported
	}

	ctx, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()
	return c.Can.Remover.Remove(ctx, it.Name, it.Version)
}

// DeleteSome deletes at most MaxDelete of the named documents, to limit the work done by one run.
// It chooses them at random, so that concurrent runs do not all delete the same ones.
func (c *Client) DeleteSome(ctx context.Context, names []string) {
	jitter.Shuffle(names)
	if names = names[:min(len(names), MaxDelete)]; len(names) > 0 {
		_ = c.Raw.Delete(ctx, names...) // on failure, a later run retries
	}
}

// IsTombstone reports whether a document was emptied in preparation for deletion. A tombstone must
// not be overwritten, because an unconditional delete may already be in flight.
func IsTombstone(it backends.Item) bool { return it.Version != "" && len(it.Data) == 0 }

// IgnoreConflict returns nil if err is ErrConflict, and err otherwise. Use it for writes that a
// concurrent change makes unnecessary.
func IgnoreConflict(err error) error {
	if errors.Is(err, backends.ErrConflict) {
		return nil
	}
	return err
}
