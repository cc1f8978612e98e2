package storage

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// List returns the names in a directory, in any order, using the caller's deadline. Use it only for
// small directories.
func (c *Client) List(ctx context.Context, directory string) ([]string, error) {
	if err := c.Ready(ctx); err != nil {
		return nil, err
	}
	return c.Raw.List(ctx, directory)
}

// ListFrom returns, in sorted order, up to limit names in directory that come after the given name.
// It adds no timeout to ctx. Unlike List, it does not call c.Ready, because the caller's preceding
// read has already done so.
func (c *Client) ListFrom(ctx context.Context, directory, after string, limit int) ([]string, error) {
	return documents.ListFrom(ctx, c.Raw, directory, after, limit)
}

// ListSize is the number of names to request per batch when listing.
const ListSize = 4096

// Batches yields the names under prefix in sorted batches of at most size names. Each request must
// finish within Timeouts.Request. If the store cannot paginate, the whole listing must finish in
// that time, so use Batches only for small directories such as queues.
func (c *Client) Batches(ctx context.Context, prefix string, size int) iter.Seq2[[]string, error] {
	return documents.Batches(ctx, c.Raw, prefix, size, c.Timeouts.Request)
}

// Scan is like Batches, for directories of any size. On a store without pagination, the listing may
// continue for up to Timeouts.Listing while the store stays responsive.
func (c *Client) Scan(ctx context.Context, prefix string, size int) iter.Seq2[[]string, error] {
	if c.Can.Pager != nil {
		return c.Batches(ctx, prefix, size)
	}

	return func(yield func([]string, error) bool) {
		names, err := c.listWhole(ctx, prefix)
		if err != nil {
			yield(nil, err)
			return
		}

		for batch := range slices.Chunk(names, size) {
			if !yield(batch, nil) {
				return
			}
		}
	}
}

// listWhole returns the sorted names under prefix from a store without pagination. Such a listing
// can take many requests, so it gets a long timeout, and is cancelled early if the store stops
// responding.
func (c *Client) listWhole(ctx context.Context, prefix string) ([]string, error) {
	listing, cancel := context.WithTimeout(ctx, c.Timeouts.Listing)
	silence := make(chan error, 1)
	go func() {
		silence <- c.awaitSilence(listing)
		cancel()
	}()

	names, err := c.Raw.List(listing, prefix[:strings.LastIndexByte(prefix, '/')+1])
	cancel()
	if cause := <-silence; err != nil && cause != nil {
		return nil, cause
	}

	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	slices.Sort(names)

	return names, err
}

// awaitSilence blocks until a periodic probe of the store fails, and returns that error. It returns
// nil if ctx ends first.
func (c *Client) awaitSilence(ctx context.Context) error {
	for retry.Sleep(ctx, c.Timeouts.Liveness) {
		_, err := retry.Within(ctx, c.Timeouts.Request, c.Now)
		if err != nil && ctx.Err() == nil {
			return err
		}
	}

	return nil
}
