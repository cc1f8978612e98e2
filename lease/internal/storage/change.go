package storage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/jitter"
	"github.com/lockrun/lockrun/internal/storekit/notification"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// ErrUnchanged is returned by a Decision to indicate success without a write.
var ErrUnchanged = errors.New("nothing to write")

// errReadAgain means that the data read so far may be stale, so the store must be read again.
var errReadAgain = errors.New("the document must be read from the store again")

// Decision modifies a key's document in memory, or returns an error to prevent the write.
type Decision func(d *state.Document, at state.Moment) error

// Change reads a key's document, applies decide, and writes the result with compare-and-swap. On a
// conflict it calls decide again with the newer document, so only the last call takes effect.
//
// If runID is set, the document passed to decide includes that run id's state, even if it was
// archived.
func (c *Client) Change(ctx context.Context, key, runID string, decide Decision) error {
	v, err := c.Read(ctx, key, runID)
	if err != nil {
		return err
	}
	return c.ChangeFrom(ctx, key, runID, v, decide)
}

// ChangeCached is like Change, but starts from the document that this process last wrote, so a
// renewal takes one round trip. It is intended for leases that are already granted, and does not
// read the store-wide pause rules.
func (c *Client) ChangeCached(ctx context.Context, key string, decide Decision) error {
	v, ok := c.useCached(key)
	err := c.usable(ctx)
	if !ok {
		v, err = c.read(ctx, key, "")
	}
	if err != nil {
		return err
	}
	return c.ChangeFrom(ctx, key, "", v, decide)
}

// ChangeNew is like Change, but skips the read if the key is predicted to be new. The prediction
// can be wrong, so decide must tolerate being called with an empty document and then again with the
// real one.
func (c *Client) ChangeNew(ctx context.Context, key, runID string, decide Decision) error {
	v, likely := c.newKeys.predict(key)
	if !likely || c.Can.creator == nil {
		return c.Change(ctx, key, runID, decide)
	}

	if err := c.Ready(ctx); err != nil {
		return err
	}
	return c.ChangeFrom(ctx, key, runID, v, decide)
}

// ChangeFrom is like Change, but starts from v, the result of an earlier read, which may be out of
// date.
//
// Writing is still safe, because the store rejects the write if the document has changed.
// ChangeFrom then retries with the newer document that the store returns. It reads the store again
// in these cases:
//
//   - decide refused the request based on an old read. The blocking lease may since have been
//     released, or a script may have renewed the caller's own lease.
//   - The write conflicted and runID is set. The other writer may have moved that run id's state to
//     the archive.
//   - The write conflicted and v only assumed that the key was new; see ChangeNew.
//
// The store-wide pause rules in v may be out of date too. They are a separate document, but every
// change to them is then also written to the documents of the affected keys. A write based on old
// rules therefore conflicts, and ChangeFrom rereads the rules; see NeedsCurrentRules.
func (c *Client) ChangeFrom(ctx context.Context, key, runID string, v View, decide Decision) (err error) {
	for try := 0; err == nil; try++ {
		is, answer := c.attempt(ctx, key, runID, v, decide)
		conflict := errors.Is(answer, backends.ErrConflict)
		switch {
		case conflict && runID == "" && !v.assumedNew:
			is.Rules, is.carried = v.Rules, true
			v = is
		case conflict, answer == errReadAgain, v.Stale && backends.IsRefusal(answer):
			v, err = c.reread(ctx, key, runID, v) // the archive has to be read after the document
		default:
			return answer
		}
		if try > 1 && !retry.Sleep(ctx, jitter.N(time.Millisecond<<min(try, 6))) {
			return cmp.Or(ctx.Err(), context.DeadlineExceeded) // see retry.Sleep
		}
	}
	return err
}

// attempt calls decide once and tries to write the result. If another process wrote first, it
// returns ErrConflict and the newer document.
func (c *Client) attempt(ctx context.Context, key, runID string, v View, decide Decision) (is View, err error) {
	began := v.sent // host time at or before the moment when the store's clock was read
	if v.Stale {
		began = boottime.Now()
	}

	at := c.Moment(v)
	d, err := c.Decode(key, runID, v, at)
	if err != nil {
		return v, err
	}
	oldRules := v.Rules.Name != "" && (v.Stale || v.carried) && !v.assumedNew
	if oldRules && (d.NeedsCurrentRules(at) || d.Token == 0) {
		return v, errReadAgain
	}

	d.Settle(at)
	switch err := decide(d, at); {
	case err != nil && v.assumedNew:
		return v, errReadAgain
	case err == ErrUnchanged:
		return v, nil
	case err != nil:
		return v, err
	}

	ctx, cancel := Lingering(ctx)
	defer cancel()
	is, err = c.writeKey(ctx, v, d, at)
	c.updateCache(d, is, err == nil)

	// The checks below can make the caller repeat a successful write, which is safe only when
	// acquiring or renewing a lease. Skip them if this process holds no lease in d: a repeated
	// release, for example, would fail because the lease no longer exists.
	if err != nil || !c.hasLeaseIn(d) {
		return is, err
	}

	if v.Items[0].Version == "" && state.CreationTooSlow(at.Now, is.Now) {
		return is, backends.ErrConflict // retry to give the lease a newer token
	}
	if c.Moment(is).Early.After(at.Late.Add(is.received - began + 100*time.Millisecond)) {
		// The store's clock jumped forward after the lease's expiry was computed, so the lease
		// would expire too early. Return ErrConflict to make the caller retry with the new time.
		return is, backends.ErrConflict
	}
	return is, nil
}

// writeKey writes d, provided that the key's document is unchanged since v.
func (c *Client) writeKey(ctx context.Context, v View, d *state.Document, at state.Moment) (View, error) {
	if v.assumedNew {
		return c.newKeys.write(ctx, c.Can.creator, v, d, at)
	}

	if d.MayHaveQueue(at) {
		ctx = notification.Awaited(ctx)
	}
	return c.Write(ctx, KeyName(d.Key), v.Items[0].Version, d.Encode(at))
}

func (c *Client) hasLeaseIn(d *state.Document) bool {
	return c.Owns != nil && d.FindSlot(func(l *state.Slot) bool { return !l.Released && c.Owns(l.Owner) }) != nil
}

// updateCache caches the key's document if the write succeeded and this process holds a lease on
// the key, so that the next change needs no read. Otherwise it removes the document from the cache.
func (c *Client) updateCache(d *state.Document, v View, written bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.cache, d.Key)
	if written && c.hasLeaseIn(d) {
		v.Stale = true
		c.cache[d.Key] = v
	}
}

// useCached returns the key's cached view to a caller that will modify the decoded document. The
// cache therefore drops its reference to that document, and keeps the rest of the view.
func (c *Client) useCached(key string) (v View, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	v, ok = c.cache[key]
	if v.decoded != nil {
		rest := v
		rest.decoded = nil
		c.cache[key] = rest
	}
	return v, ok
}

// Evict drops a key's document from the cache.
func (c *Client) Evict(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.cache, key)
}
