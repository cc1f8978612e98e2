package backends

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Helpers for implementing Store.

// Each calls f for 0 to n-1, up to 32 at once, and returns one of the errors. It is for servers that have no batch requests.
func Each(n int, f func(i int) error) error {
	errs, slots := make([]error, n), make(chan struct{}, 32)
	var all sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		all.Go(func() { errs[i] = f(i); <-slots })
	}
	all.Wait()
	return cmp.Or(errs...)
}

// LoadEach is Load for stores that can only read one document at a time.
func LoadEach(ctx context.Context, names []string, read func(ctx context.Context, name string) (Item, time.Time, error)) ([]Item, time.Time, error) {
	items := make([]Item, len(names))
	first, now, err := read(ctx, names[0])
	if err != nil {
		return nil, now, err
	}
	items[0] = first
	err = Each(len(names)-1, func(i int) (err error) {
		items[i+1], _, err = read(ctx, names[i+1])
		return err
	})
	return items, now, err
}

// InOrder arranges the documents that were found as Load has to return them.
func InOrder(names []string, found []Item) []Item {
	have := map[string]Item{}
	for _, it := range found {
		have[it.Name] = it
	}
	items := make([]Item, len(names))
	for i, name := range names {
		items[i] = have[name]
		items[i].Name = name
	}
	return items
}

// Conflict returns the result of a Swap that was refused, for servers that do not send the current document along.
func Conflict(ctx context.Context, s Store, name string) (Item, time.Time, error) {
	items, now, err := s.Load(ctx, name)
	if err != nil {
		return Item{}, now, err
	}
	return items[0], now, ErrConflict
}

// ListFrom is [Pager.ListFrom] for any store. One that cannot page lists the whole folder, so use [Batches] to go
// through all names.
func ListFrom(ctx context.Context, s Store, prefix, after string, limit int) ([]string, error) {
	if p, ok := s.(Pager); ok {
		return p.ListFrom(ctx, prefix, after, limit)
	}

	names, err := listSorted(ctx, s, prefix, after)
	return names[:min(len(names), limit)], err
}

// Batches yields the names that begin with prefix, in byte order, up to size at a time. timeout bounds each request.
func Batches(ctx context.Context, s Store, prefix string, size int, timeout time.Duration) iter.Seq2[[]string, error] {
	pager, pages := s.(Pager)

	return func(yield func([]string, error) bool) {
		for after := ""; ; {
			names, err := Within(ctx, timeout, func(ctx context.Context) ([]string, error) {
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

func listSorted(ctx context.Context, s Store, prefix, after string) ([]string, error) {
	folder := prefix[:strings.LastIndexByte(prefix, '/')+1]
	names, err := s.List(ctx, folder)

	names = slices.DeleteFunc(names, func(name string) bool { return name <= after || !strings.HasPrefix(name, prefix) })
	slices.Sort(names)
	return names, err
}

// Stamp puts a line with a random version before data, for servers whose own versions may repeat.
func Stamp(data []byte) (version string, stamped []byte) {
	version = rand.Text()
	return version, slices.Concat([]byte(version), []byte("\n"), data)
}

// Unstamp undoes Stamp. A foreign value has no such line, and gets a version that Stamp never returns.
func Unstamp(stamped []byte) (version string, data []byte) {
	word, data, found := bytes.Cut(stamped, []byte("\n"))
	if !found || len(word) == 0 {
		return "unknown", append([]byte{}, stamped...)
	}
	return string(word), data
}

// Guess stands in for the server's clock if only a write reveals it, and the user may only read.
//
// This host's clock alone would show a held key as free if it is ahead. The time of the last write alone would stand still
// when the jobs stop, so that lockrun check would never notice. So Guess uses this host's clock, blurred back to that write.
type Guess struct{ blur atomic.Int64 }

// After returns the likely time, given that of the server's last known write.
func (g *Guess) After(written time.Time) time.Time {
	g.blur.Store(int64(max(0, time.Since(written))))
	return slices.MaxFunc([]time.Time{written, time.Now().UTC()}, time.Time.Compare)
}

// Blur is how far the last result of After may be ahead.
func (g *Guess) Blur() time.Duration { return time.Duration(g.blur.Load()) }
