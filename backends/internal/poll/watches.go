package poll

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// OwnConnections is the number of a store's connections that watches may occupy.
const OwnConnections = 2

// ForRequests returns how much of the limit backends.Options.Connections remains after reserving
// connections for watches. 0 stays 0.
func ForRequests(connections int) int {
	if connections == 0 {
		return 0
	}

	return max(connections-OwnConnections, 1)
}

// ErrTooMany means that a watch was rejected because of Watches.Limit. Package lease then falls
// back to polling, as after any watch error.
var ErrTooMany = errors.New("cannot watch the store for changes: the limit on concurrent watches was reached")

// Watches limits concurrent watches that each cost the server a connection or a consumer. It backs
// off exponentially if they keep failing, for example on a server at its connection limit.
type Watches struct {
	Limit int // 0 means OwnConnections

	mu      sync.Mutex
	active  int
	failure error // error of the last failed watch
	delay   time.Duration
	retryAt time.Time // no watch starts before this time
}

// Do calls watch. If the limit is reached or watches are backing off, it returns an error instead,
// so that the caller polls.
func (w *Watches) Do(ctx context.Context, watch func() error) (err error) {
	if err := w.begin(); err != nil {
		return err
	}
	defer func() { w.end(ctx, err) }()

	return watch()
}

func (w *Watches) begin() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	limit := w.Limit
	if limit == 0 {
		limit = OwnConnections
	}

	switch {
	case time.Now().Before(w.retryAt):
		return w.failure
	case w.active >= limit:
		return ErrTooMany
	}

	w.active++
	return nil
}

func (w *Watches) end(ctx context.Context, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.active--
	if err == nil || retry.Ended(ctx) != nil {
		w.delay, w.retryAt = 0, time.Time{}
		return
	}

	w.failure, w.retryAt = err, time.Now().Add(w.delay)
	w.delay = min(max(2*w.delay, time.Second), 16*time.Second)
}

// SendDetached sends a request for a watch on a connection shared with renewals. It returns when
// ctx is done, but lets the request continue for up to timeout, because a watch can be cancelled at
// any time and aborting the request would break the connection.
func SendDetached[T any](ctx context.Context, timeout time.Duration, send func(context.Context) (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}

	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}

	answered := make(chan answer, 1)
	go func() {
		value, err := retry.Within(context.WithoutCancel(ctx), timeout, send)
		answered <- answer{value: value, err: err}
	}()

	select {
	case a := <-answered:
		return a.value, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// Load reads one document using [SendDetached].
func Load(ctx context.Context, timeout time.Duration, s backends.Store, name string) (backends.Item, error) {
	return SendDetached(ctx, timeout, func(ctx context.Context) (backends.Item, error) {
		items, _, err := s.Load(ctx, name)
		if err != nil {
			return backends.Item{Name: name}, err
		}

		return items[0], nil
	})
}
