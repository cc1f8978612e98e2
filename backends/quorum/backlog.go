package quorum

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// maxBacklog bounds the memory that a frozen store costs.
const maxBacklog = 1024

// backlog sends a slow store the changes that the majority made without it. Otherwise it would never have a lease, and the
// loss of one other store's data would free the key. Each change is tried once: the next heartbeat brings another.
type backlog struct {
	store   backends.Store
	timeout time.Duration
	ctx     context.Context
	cancel  context.CancelFunc

	mu      sync.Mutex
	waiting map[string]*cell // the newest change of each name; nil deletes
	sending map[string]*cell
	drained chan struct{} // nil unless drain runs
}

func newBacklog(store backends.Store, timeout time.Duration) *backlog {
	ctx, cancel := context.WithCancel(context.Background())
	return &backlog{store: store, timeout: timeout, ctx: ctx, cancel: cancel, waiting: map[string]*cell{}}
}

// note takes a change that was agreed on. If it has arrived, it is only sent again to overrule an older one on its way.
func (b *backlog) note(name string, change *cell, arrived bool) {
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
		_ = backends.Each(len(names), func(i int) error { return b.send(ctx, names[i], changes[names[i]]) })
		cancel()
	}
}

// take returns the changes to send next. If there are none, drain has to end.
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

// send makes one change. As Paxos requires, a store that has promised a higher ballot is left alone.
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

	_, _, err = b.store.Swap(ctx, name, current.at, text)
	return err
}

// close waits a moment for the last changes, which include a run's done-mark.
func (b *backlog) close() {
	defer b.cancel()

	b.mu.Lock()
	drained := b.drained
	b.mu.Unlock()

	if drained != nil {
		select {
		case <-drained:
		case <-time.After(longPatience):
		}
	}
}
