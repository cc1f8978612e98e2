// Package limiter bounds a store's concurrent requests, and gives renewals priority.
package limiter

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/retry"
)

type renewalKey struct{}

// ForRenewal returns a context that marks requests as lease renewals, which a store sends ahead of
// other waiting requests.
func ForRenewal(ctx context.Context) context.Context {
	return context.WithValue(ctx, renewalKey{}, true)
}

// IsRenewal reports whether ctx comes from [ForRenewal].
func IsRenewal(ctx context.Context) bool { return ctx.Value(renewalKey{}) != nil }

// Turns is a concurrency limiter for a store's requests, and therefore for its connections.
// Renewals (see [ForRenewal]) have priority. A quarter of Limit is reserved for them, because other
// requests may hang, for example on a locked row.
//
// The zero value has no limit.
type Turns struct {
	Limit int

	// Unconnected, if not nil, reports whether a request failed because it could not open a new
	// connection.
	Unconnected func(error) bool

	mu      sync.Mutex
	busy    int
	granted int // total number of turns granted
	lowered int // reduced limit while the server refuses connections; otherwise 0
	waiting struct{ renewals, others []*turn }
}

type turn struct {
	begun      chan struct{}
	number     int
	concurrent int // number of other turns in progress when this turn began
}

// loweredFor is how long the limit stays reduced before the store tries to open more connections.
const loweredFor = 2 * time.Second

// Do calls send as soon as the limit allows. If send fails to connect while other requests are in
// progress, Do temporarily lowers the limit and calls send again after them.
func (t *Turns) Do(ctx context.Context, send func() error) error {
	var refusal error // more informative than a later timeout

	for {
		mine, err := t.take(ctx)
		if err != nil {
			return cmp.Or(refusal, err)
		}

		again, err := t.use(mine, send)
		if !again {
			return err
		}
		refusal = err
	}
}

func (t *Turns) take(ctx context.Context) (*turn, error) {
	if err := retry.Ended(ctx); err != nil {
		return nil, err
	}

	queue := &t.waiting.others
	if IsRenewal(ctx) {
		queue = &t.waiting.renewals
	}

	mine := &turn{begun: make(chan struct{})}
	t.change(func() { *queue = append(*queue, mine) })

	select {
	case <-mine.begun:
		return mine, nil
	case <-ctx.Done():
	}

	t.change(func() {
		if i := slices.Index(*queue, mine); i >= 0 {
			*queue = slices.Delete(*queue, i, i+1)
		} else {
			t.busy-- // the turn was granted just as ctx ended
		}
	})

	return nil, ctx.Err()
}

// use calls send and ends the turn, even if send panics.
func (t *Turns) use(mine *turn, send func() error) (again bool, err error) {
	defer t.change(func() {
		t.busy--

		alone := mine.concurrent == 0 && mine.number == t.granted
		again = again && !alone
		if again {
			t.lower(max(mine.concurrent, 1))
		}
	})

	err = send()

	return err != nil && t.Unconnected != nil && t.Unconnected(err), err
}

// lower reduces the limit until loweredFor has passed. The caller must hold mu.
func (t *Turns) lower(limit int) {
	if t.lowered == 0 {
		time.AfterFunc(loweredFor, func() { t.change(func() { t.lowered = 0 }) })
	}

	t.lowered = min(limit, cmp.Or(t.lowered, limit))
}

// change calls f with mu held, and then admits as many waiting requests as the limit allows.
func (t *Turns) change(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()

	f()

	limit := cmp.Or(t.lowered, t.Limit, math.MaxInt)
	t.admit(&t.waiting.renewals, limit)
	t.admit(&t.waiting.others, limit-limit/4)
}

func (t *Turns) admit(queue *[]*turn, limit int) {
	for len(*queue) > 0 && t.busy < limit {
		next := (*queue)[0]
		*queue = (*queue)[1:]

		t.granted++
		next.number, next.concurrent = t.granted, t.busy
		t.busy++
		close(next.begun)
	}
}
