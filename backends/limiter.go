package backends

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

type renewalKey struct{}

// ForRenewal marks the requests that keep a lease alive. A store sends them before others that wait.
func ForRenewal(ctx context.Context) context.Context {
	return context.WithValue(ctx, renewalKey{}, true)
}

// IsRenewal reports whether ctx comes from [ForRenewal].
func IsRenewal(ctx context.Context) bool { return ctx.Value(renewalKey{}) != nil }

// Turns bounds how many requests a store has under way, and with that its connections. Renewals go first. A quarter of the
// turns is kept for them, since other requests may hang, for example on a row that somebody has locked.
//
// The zero value has no limit.
type Turns struct {
	Limit int

	// Unconnected reports whether a request has failed because it needed a new connection, and got none. It may be nil.
	Unconnected func(error) bool

	mu      sync.Mutex
	busy    int
	granted int // all turns so far
	lowered int // the limit while the server takes no more connections; 0: it does
	waiting struct{ renewals, others []*turn }
}

type turn struct {
	begun  chan struct{}
	number int
	beside int // how many others were under way at its start
}

// loweredFor is how long a store makes do with the connections that it has, before it asks the server for more.
const loweredFor = 2 * time.Second

// Do calls send when it is its turn. If send gets no connection while other requests have one, it is called again after them.
func (t *Turns) Do(ctx context.Context, send func() error) error {
	var refusal error // says more than a time-out after it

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
	if err := Ended(ctx); err != nil {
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
			t.busy-- // its turn came at the same moment
		}
	})

	return nil, ctx.Err()
}

// use ends the turn even if send panics.
func (t *Turns) use(mine *turn, send func() error) (again bool, err error) {
	defer t.change(func() {
		t.busy--

		alone := mine.beside == 0 && mine.number == t.granted
		again = again && !alone
		if again {
			t.lower(max(mine.beside, 1))
		}
	})

	err = send()

	return err != nil && t.Unconnected != nil && t.Unconnected(err), err
}

// lower needs mu.
func (t *Turns) lower(limit int) {
	if t.lowered == 0 {
		time.AfterFunc(loweredFor, func() { t.change(func() { t.lowered = 0 }) })
	}

	t.lowered = min(limit, cmp.Or(t.lowered, limit))
}

// change calls f under mu, and then begins the turns that have become possible.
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
		next.number, next.beside = t.granted, t.busy
		t.busy++
		close(next.begun)
	}
}
