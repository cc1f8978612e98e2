package storage

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// List returns the names in a folder, in any order, within the caller's deadline. It is for folders that stay small.
func (c *Client) List(ctx context.Context, directory string) ([]string, error) {
	if err := c.Ready(ctx); err != nil {
		return nil, err
	}
	return c.Raw.List(ctx, directory)
}

// ListFrom returns the first names of a folder that follow after, in order, within the caller's deadline. It is for a
// caller that has just read the key, and so does not ask Ready again.
func (c *Client) ListFrom(ctx context.Context, directory, after string, limit int) ([]string, error) {
	return backends.ListFrom(ctx, c.Raw, directory, after, limit)
}

// ListSize is how many names are asked for at once.
const ListSize = 4096

// Batches yields the names that begin with prefix, in order, up to size at a time. Each request has the usual timeout.
// So has the whole listing of a store without pages, which is enough for the queues.
func (c *Client) Batches(ctx context.Context, prefix string, size int) iter.Seq2[[]string, error] {
	return backends.Batches(ctx, c.Raw, prefix, size, c.Timeouts.Request)
}

// Scan is Batches for folders of any size: a store without pages may go on listing as long as it answers.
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

// listWhole returns the names that begin with prefix, in order, from a store that has no pages. That store may send many
// requests for it, so the timeout bounds only how long it may be silent.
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

// awaitSilence returns the error of a store that has stopped answering, or nil when ctx ends.
func (c *Client) awaitSilence(ctx context.Context) error {
	for backends.Sleep(ctx, c.Timeouts.Liveness) {
		_, err := backends.Within(ctx, c.Timeouts.Request, c.Now)
		if err != nil && ctx.Err() == nil {
			return err
		}
	}

	return nil
}
