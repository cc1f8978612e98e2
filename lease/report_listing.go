package lease

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// longestListing is how many timeouts the listing of a whole folder may last. It ends a wait for an answer that got lost.
const longestListing = 100

// listWhole returns the names that begin with prefix, in order, from a store that has no pages. That store may send many
// requests for it, so the timeout bounds only how long it may be silent.
func (b *backend) listWhole(ctx context.Context, prefix string) ([]string, error) {
	listing, cancel := context.WithTimeout(ctx, longestListing*b.timeout)
	silence := make(chan error, 1)
	go func() {
		silence <- b.awaitSilence(listing)
		cancel()
	}()

	names, err := b.store.List(listing, prefix[:strings.LastIndexByte(prefix, '/')+1])
	cancel()
	if cause := <-silence; err != nil && cause != nil {
		return nil, cause
	}

	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	slices.Sort(names)

	return names, err
}

// awaitSilence returns the error of a store that has stopped answering, or nil when ctx ends.
func (b *backend) awaitSilence(ctx context.Context) error {
	for backends.Sleep(ctx, b.timeout/10) {
		_, err := backends.Within(ctx, b.timeout, b.Now)
		if err != nil && ctx.Err() == nil {
			return err
		}
	}

	return nil
}

// everyName is backends.Batches, with listWhole for a store that has no pages.
func (b *backend) everyName(ctx context.Context, prefix string, size int) iter.Seq2[[]string, error] {
	if _, pages := b.store.(backends.Pager); pages {
		return backends.Batches(ctx, b.store, prefix, size, b.timeout)
	}

	return sequence(func(emit func([]string) error) error {
		names, err := b.listWhole(ctx, prefix)
		if err != nil {
			return err
		}

		for batch := range slices.Chunk(names, size) {
			if err := emit(batch); err != nil {
				return err
			}
		}
		return nil
	})
}
