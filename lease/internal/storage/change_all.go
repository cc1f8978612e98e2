package storage

import (
	"context"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// ChangeAll is like Change for each key, but reads the keys in batches, and stops at the first
// error. Timeouts.Request bounds each request. decide is called concurrently, and must return
// ErrUnchanged for a document that it has changed before.
func (c *Client) ChangeAll(ctx context.Context, keys []string, decide Decision) error {
	for batch := range slices.Chunk(keys, MaxLoad-1) {
		views, err := c.viewsOf(ctx, batch)
		if err == nil && c.Can.batcher != nil {
			views, err = c.changeTogether(ctx, batch, views, decide)
		}
		if err == nil {
			err = c.changeEach(ctx, batch, views, decide)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// viewsOf reads the keys, and returns a view of each.
func (c *Client) viewsOf(ctx context.Context, keys []string) (views []View, _ error) {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = KeyName(key)
	}

	all, _, err := c.Timed().LoadKeys(ctx, names...)
	for i := range all.Items {
		v := all
		v.Items = all.Items[i : i+1]
		views = append(views, v)
	}
	return views, err
}

// changeTogether tries to make all changes in one batch, and returns the views that result. It
// leaves conflicts and the errors of single keys to changeEach.
func (c *Client) changeTogether(ctx context.Context, keys []string, views []View, decide Decision) ([]View, error) {
	var writes []backends.Item
	for i, v := range views {
		at := c.Moment(v)
		if d, err := c.Decode(keys[i], "", v, at); err == nil {
			if d.Settle(at); decide(d, at) == nil {
				writes = append(writes, backends.Item{Name: v.Items[0].Name, Version: v.Items[0].Version, Data: d.Encode(at)})
			}
		}
	}
	if writes == nil {
		return views, nil
	}

	bounded, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
	defer cancel()
	if err := c.Can.batcher.SwapAll(bounded, writes); err != nil {
		return nil, err
	}
	return c.viewsOf(ctx, keys)
}

func (c *Client) changeEach(ctx context.Context, keys []string, views []View, decide Decision) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	_ = parallel.Each(len(keys), func(i int) error { // the first error is the cause of ctx's end
		bounded, cancel := context.WithTimeout(ctx, c.Timeouts.Request)
		defer cancel()

		if ctx.Err() == nil {
			if err := c.ChangeFrom(bounded, keys[i], "", views[i], decide); err != nil {
				fail(err)
			}
		}
		return nil
	})
	return context.Cause(ctx)
}
