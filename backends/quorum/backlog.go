package quorum

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// maxBacklog limits the number of changes queued for an unresponsive member store.
const maxBacklog = 1024

// backlog sends a slow member store the changes that a majority accepted without it. Otherwise that
// member would never store a lease, and data loss on just one other member would free the key.
// Changes are not retried, because the next heartbeat writes a newer version.
type backlog struct {
	store   backends.Store
	timeout time.Duration
	ctx     context.Context
	cancel  context.CancelFunc

	mu      sync.Mutex
	waiting map[string]*cell // the latest change per name; nil means delete
	sending map[string]*cell
	drained chan struct{} // nil unless drain is running
}

func newBacklog(store backends.Store, timeout time.Duration) *backlog {
	ctx, cancel := context.WithCancel(context.Background())
	return &backlog{store: store, timeout: timeout, ctx: ctx, cancel: cancel, waiting: map[string]*cell{}}
}

// enqueue queues a committed change. If the member already has the change (arrived), the change is
// resent only to supersede an older one that is still in flight.
func (b *backlog) enqueue(name string, change *cell, arrived bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	delete(b.waiting, name)
	if _, onItsWay := b.sending[name]; arrived && !onItsWay || len(b.waiting) >= maxBacklog {
		return
	}

	b.waiting[name] = change
	if b.drained == nil {
		b.drained = make(chan struct{})
		go b.drain()
	}
}

func (b *backlog) drain() {
	for {
		changes := b.take()
		if len(changes) == 0 {
			return
		}

		ctx, cancel := context.WithTimeout(b.ctx, b.timeout)
		names := slices.Collect(maps.Keys(changes))
		_ = parallel.Each(len(names), func(i int) error { return b.send(ctx, names[i], changes[names[i]]) })
		cancel()
	}
}

// take returns the next changes to send. If there are none, drain must exit.
func (b *backlog) take() map[string]*cell {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.sending, b.waiting = b.waiting, map[string]*cell{}
	if len(b.sending) == 0 {
		close(b.drained)
		b.drained = nil
	}

	return b.sending
}

// send applies one change. As Paxos requires, it does not write if the member has promised a higher
// ballot.
func (b *backlog) send(ctx context.Context, name string, change *cell) error {
	if change == nil {
		return b.store.Delete(ctx, name)
	}

	items, _, err := b.store.Load(ctx, name)
	if err != nil {
		return err
	}

	current, err := parseCell(items[0])
	if err != nil || current.Promise > change.Accepted || current.Accepted == change.Accepted {
		return err
	}

	text, err := json.Marshal(change)
	if err != nil {
		return err
	}

	_, _, err = b.store.Swap(ctx, name, current.version, text)
	return err
}

// close waits briefly for the remaining changes, which may include a run's done-mark.
func (b *backlog) close() {
	defer b.cancel()

	b.mu.Lock()
	drained := b.drained
	b.mu.Unlock()

	if drained != nil {
		select {
		case <-drained:
		case <-time.After(longStragglerWait):
		}
	}
}
