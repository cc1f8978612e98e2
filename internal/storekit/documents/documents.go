// Package documents provides the parts of [backends.Store] that several stores implement alike:
// loading, listing, versions and the estimated time.
package documents

import (
	"bytes"
	"context"
	"crypto/rand"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// LoadEach implements [backends.Store.Load] for stores that can read only one document per request.
func LoadEach(ctx context.Context, names []string, read func(ctx context.Context, name string) (backends.Item, time.Time, error)) ([]backends.Item, time.Time, error) {
	items := make([]backends.Item, len(names))
	first, now, err := read(ctx, names[0])
	if err != nil {
		return nil, now, err
	}
	items[0] = first
	err = parallel.Each(len(names)-1, func(i int) (err error) {
		items[i+1], _, err = read(ctx, names[i+1])
		return err
	})
	return items, now, err
}

// InOrder arranges the found documents in the order of names, with an empty Item for each missing
// document, as [backends.Store.Load] requires.
func InOrder(names []string, found []backends.Item) []backends.Item {
	have := map[string]backends.Item{}
	for _, it := range found {
		have[it.Name] = it
	}
	items := make([]backends.Item, len(names))
	for i, name := range names {
		items[i] = have[name]
		items[i].Name = name
	}
	return items
}

// Conflict returns the result of a [backends.Store.Swap] whose version did not match. It loads the
// current document, for servers that do not include it in their response.
func Conflict(ctx context.Context, s backends.Store, name string) (backends.Item, time.Time, error) {
	items, now, err := s.Load(ctx, name)
	if err != nil {
		return backends.Item{}, now, err
	}
	return items[0], now, backends.ErrConflict
}

// ListFrom provides [backends.Pager.ListFrom] for any store. If s is not a Pager, each call lists
// the whole directory, so use [Batches] to iterate over all names.
func ListFrom(ctx context.Context, s backends.Store, prefix, after string, limit int) ([]string, error) {
	if p, ok := s.(backends.Pager); ok {
		return p.ListFrom(ctx, prefix, after, limit)
	}

	names, err := listSorted(ctx, s, prefix, after)
	return names[:min(len(names), limit)], err
}

// Batches yields the names that begin with prefix, in byte order, up to size at a time. timeout
// bounds each request.
func Batches(ctx context.Context, s backends.Store, prefix string, size int, timeout time.Duration) iter.Seq2[[]string, error] {
	pager, pages := s.(backends.Pager)

	return func(yield func([]string, error) bool) {
		for after := ""; ; {
			names, err := retry.Within(ctx, timeout, func(ctx context.Context) ([]string, error) {
				if pages {
					return pager.ListFrom(ctx, prefix, after, size)
				}
				return listSorted(ctx, s, prefix, after)
			})
			if err != nil {
				yield(nil, err)
				return
			}

			last := !pages || len(names) < size
			if !last {
				after = names[len(names)-1]
			}

			for batch := range slices.Chunk(names, size) {
				if !yield(batch, nil) {
					return
				}
			}
			if last {
				return
			}
		}
	}
}

func listSorted(ctx context.Context, s backends.Store, prefix, after string) ([]string, error) {
	dir := prefix[:strings.LastIndexByte(prefix, '/')+1]
	names, err := s.List(ctx, dir)

	names = slices.DeleteFunc(names, func(name string) bool { return name <= after || !strings.HasPrefix(name, prefix) })
	slices.Sort(names)
	return names, err
}

// Stamp prefixes data with a line containing a random version. It is for servers whose native
// versions can repeat.
func Stamp(data []byte) (version string, stamped []byte) {
	version = rand.Text()
	return version, slices.Concat([]byte(version), []byte("\n"), data)
}

// Unstamp reverses [Stamp]. A value without a version line, such as one written by another program,
// gets a version that Stamp never returns.
func Unstamp(stamped []byte) (version string, data []byte) {
	word, data, found := bytes.Cut(stamped, []byte("\n"))
	if !found || len(word) == 0 {
		return "unknown", append([]byte{}, stamped...)
	}
	return string(word), data
}

// Guess estimates the server's time for read-only clients of servers that reveal their clock only
// on writes.
//
// The local clock alone would show a held key as free if that clock were ahead. The time of the
// last write alone would stand still when the jobs stop running, so lockrun check would never
// notice. Guess therefore uses the local clock, with an uncertainty (see [backends.Blurred]) that
// reaches back to the last write.
type Guess struct{ blur atomic.Int64 }

// After returns the estimated current time, given the time of the server's last known write.
func (g *Guess) After(written time.Time) time.Time {
	g.blur.Store(int64(max(0, time.Since(written))))
	return slices.MaxFunc([]time.Time{written, time.Now().UTC()}, time.Time.Compare)
}

// Blur returns how far the last result of After may be ahead of the server's clock.
func (g *Guess) Blur() time.Duration { return time.Duration(g.blur.Load()) }
