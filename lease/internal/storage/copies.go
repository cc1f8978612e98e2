package storage

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// minCopies is how many of the requested documents must be in the cache for the cache to be used.
// Validating cached documents takes an extra request for their versions, so with fewer it is
// cheaper to fetch all the documents.
const minCopies = 8

// Copies is a document cache for readers that poll the same names. Versions are never reused, so a
// cached document is current if its version matches the store's. The zero value is an empty cache.
type Copies struct {
	mu     sync.Mutex
	byName map[string]backends.Item
}

// KeepOnly evicts everything from the cache except the pause rules and the documents of the given
// keys. The keys must be sorted.
func (c *Copies) KeepOnly(keys []string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	maps.DeleteFunc(c.byName, func(name string, _ backends.Item) bool {
		_, found := slices.BinarySearch(keys, KeyOf(name))
		return !found && name != PauseRulesName
	})
}

// get returns one item per name, and the number of cache hits. A miss yields a zero Item.
func (c *Copies) get(names []string) (items []backends.Item, found int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	items = make([]backends.Item, len(names))
	for i, name := range names {
		if it, known := c.byName[name]; known {
			items[i] = it
			found++
		}
	}
	return items, found
}

func (c *Copies) put(items []backends.Item) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.byName == nil {
		c.byName = map[string]backends.Item{}
	}
	for _, it := range items {
		c.byName[it.Name] = it
	}
}

// loadChanged is like Load, but fetches only the documents whose versions differ from the cached
// copies.
func (c *Client) loadChanged(ctx context.Context, copies *Copies, names []string) (View, error) {
	items, found := copies.get(names)
	if found < minCopies {
		v, err := c.Load(ctx, names...)
		copies.put(v.Items)
		return v, err
	}

	v := View{Items: items, sent: boottime.Now()}
	versions, now, err := c.Can.versioner.Versions(ctx, names...)
	if errors.Is(err, errors.ErrUnsupported) {
		return c.Load(ctx, names...)
	}
	if err != nil {
		return View{}, err
	}
	v.Now, v.received = now, boottime.Now()

	var changed []string
	var places []int
	for i, it := range items {
		if it.Name == "" || it.Version != versions[i] {
			changed, places = append(changed, names[i]), append(places, i)
		}
	}

	fresh, err := c.Load(ctx, changed...)
	if err != nil {
		return View{}, err
	}

	copies.put(fresh.Items)
	for n, i := range places {
		v.Items[i] = fresh.Items[n]
	}
	return v, nil
}
