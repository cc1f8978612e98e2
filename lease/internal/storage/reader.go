package storage

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/dial"
)

// Reader loads and lists for work that has no deadline as a whole, like a report or a prune. It gives each request a
// timeout of its own.
type Reader struct {
	c       *Client
	batch   int           // documents in one request
	timeout time.Duration // 0: only the caller's deadline
	copies  *Copies       // nil: it fetches each document
}

// WithCopies returns a reader that fetches only what differs from the copies, if the store can tell. It keeps a copy of all
// that it reads. copies may be nil.
func (r Reader) WithCopies(copies *Copies) Reader {
	if r.c.Can.versioner != nil {
		r.copies = copies
	}
	return r
}

// Bound returns the context for one request.
func (r Reader) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.timeout == 0 {
		return ctx, func() {}
	}
	return dial.WithTimeout(ctx, r.timeout)
}

// Load is Client.Load, one batch after the other.
func (r Reader) Load(ctx context.Context, names ...string) (all View, err error) {
	for some := range slices.Chunk(names, r.batch) {
		bounded, cancel := r.Bound(ctx)
		v, err := r.loadBatch(bounded, some)
		cancel()
		if err != nil {
			return View{}, err
		}

		if all.Items == nil {
			all = v
		} else {
			all.Items = append(all.Items, v.Items...)
		}
	}
	return all, nil
}

func (r Reader) loadBatch(ctx context.Context, names []string) (View, error) {
	if r.copies == nil {
		return r.c.Load(ctx, names...)
	}
	return r.c.loadChanged(ctx, r.copies, names)
}

// Page returns the first names that begin with prefix and follow after, in order, and whether there may be more.
// A store that has no pages returns all of them.
func (r Reader) Page(ctx context.Context, prefix, after string, limit int) (names []string, more bool, err error) {
	if err := r.c.Ready(ctx); err != nil {
		return nil, false, err
	}

	if r.c.Can.Pager == nil {
		names, err = r.c.listWhole(ctx, prefix)
		return slices.DeleteFunc(names, func(name string) bool { return name <= after }), false, err
	}

	ctx, cancel := r.Bound(ctx)
	defer cancel()

	names, err = r.c.Can.Pager.ListFrom(ctx, prefix, after, limit)
	return names, len(names) == limit, err
}

// AllPages returns all names that begin with prefix and follow after, in order.
func (r Reader) AllPages(ctx context.Context, prefix, after string) (all []string, err error) {
	const pageSize = 1000

	for {
		names, more, err := r.Page(ctx, prefix, after, pageSize)
		all = append(all, names...)
		if err != nil || !more {
			return all, err
		}
		after = all[len(all)-1]
	}
}
