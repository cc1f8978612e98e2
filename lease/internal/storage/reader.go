package storage

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/dial"
)

// Reader loads and lists documents with a timeout per request. It is for work that has no overall
// deadline, such as reports and pruning.
type Reader struct {
	c       *Client
	batch   int           // maximum number of documents per request
	timeout time.Duration // if 0, only the caller's deadline applies
	copies  *Copies       // document cache; nil disables caching
}

// WithCopies returns a Reader that uses the given cache, and fetches only the documents that have
// changed. Nothing is cached if `copies` is nil or the store does not support version checks.
func (r Reader) WithCopies(copies *Copies) Reader {
	if r.c.Can.versioner != nil {
		r.copies = copies
	}
	return r
}

// Bound returns ctx with the Reader's per-request timeout applied, if it has one.
func (r Reader) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.timeout == 0 {
		return ctx, func() {}
	}
	return dial.WithTimeout(ctx, r.timeout)
}

// Load is like Client.Load, but applies the timeout to each batch separately.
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

// Page returns up to limit names under prefix that sort after the given name, in order, and reports
// whether more may follow. A store without pagination returns all such names.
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

// AllPages follows a paginated listing to its end. It returns, in order, all names under prefix
// that sort later than `after`.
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
