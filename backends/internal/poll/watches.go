package poll

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// OwnConnections is how many of a store's connections may be busy with watches.
const OwnConnections = 2

// ForRequests returns how many of backends.Options.Connections remain beside those for watches.
func ForRequests(connections int) int {
	if connections == 0 {
		return 0
	}

	return max(connections-OwnConnections, 1)
}

// ErrTooMany means that a watch was not begun. Package lease polls after any error of a watch.
var ErrTooMany = errors.New("cannot watch the store for changes: the limit on concurrent watches was reached")

// Watches bounds the watches that cost the server a connection or a consumer each. If they keep failing, as on a full
// server, they are tried less and less often.
type Watches struct {
	Limit int // 0 means OwnConnections

	mu      sync.Mutex
	active  int
	failure error // of the last watch
	pause   time.Duration
	quiet   time.Time // no watch begins before
}

// Do calls watch, unless it is better to poll.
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
	case time.Now().Before(w.quiet):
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
	if err == nil || backends.Ended(ctx) != nil {
		w.pause, w.quiet = 0, time.Time{}
		return
	}

	w.failure, w.quiet = err, time.Now().Add(w.pause)
	w.pause = min(max(2*w.pause, time.Second), 16*time.Second)
}

// Look sends a request for a watch, on a connection that renewals need too. It returns when ctx ends, but lets the request
// go on for up to timeout: a watch ends at any moment, and to cut off a request would break the connection.
func Look[T any](ctx context.Context, timeout time.Duration, send func(context.Context) (T, error)) (T, error) {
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
		value, err := backends.Within(context.WithoutCancel(ctx), timeout, send)
		answered <- answer{value: value, err: err}
	}()

	select {
	case a := <-answered:
		return a.value, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// Load is Look for one document.
func Load(ctx context.Context, timeout time.Duration, s backends.Store, name string) (backends.Item, error) {
	return Look(ctx, timeout, func(ctx context.Context) (backends.Item, error) {
		items, _, err := s.Load(ctx, name)
		if err != nil {
			return backends.Item{Name: name}, err
		}

		return items[0], nil
	})
}
