package sqldb

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

const (
	defaultConnections = 10

	// idleTimeout is how long an unused connection stays open. The last connection never times out.
	idleTimeout = 5 * time.Second
	// dialCooldown is how long the pool stops growing after a failed connection attempt.
	dialCooldown = time.Second
	// recallTimeout limits a request's wait for the listener's connection, which may be dead.
	recallTimeout = 500 * time.Millisecond

	// A request or renewal on the pool's only connection may run this long even if its context
	// ends.
	requestGrace = time.Second
	renewalGrace = 15 * time.Second
)

var errClosed = errors.New("the store is closed")

// pool manages a store's connections. A server at its connection limit may not accept a
// replacement, so a run must keep the connection that it has:
//
//   - The listener only borrows an idle connection, and returns it as soon as a request needs it.
//   - If the server rejects a new connection, the request waits for a connection that is in use.
//   - Cancelling a request breaks its connection, so a request on the only connection continues for
//     a grace period after its caller has returned.
//
// The pool uses the drivers directly, because database/sql would apply its own retry policy.
type pool struct {
	dial  func(context.Context) (conn, error)
	turns limiter.Turns

	life context.Context // cancelled by Close
	end  context.CancelFunc

	mu        sync.Mutex
	idle      []idleConn // most recently used last
	open      int        // connections that are idle or in use
	dialing   int
	wanted    int // waiting requests, which take priority over the listener
	refusedAt time.Time
	recall    func()        // reclaims the listener's connection; nil if none is lent or once called
	changed   chan struct{} // closed when a connection is returned or dropped
	trimming  bool
}

type idleConn struct {
	conn
	since time.Time
}

func newPool(dial func(context.Context) (conn, error), connections int) *pool {
	p := &pool{dial: dial, changed: make(chan struct{})}
	p.turns.Limit = cmp.Or(connections, defaultConnections)
	p.life, p.end = context.WithCancel(context.Background())

	return p
}

// exchange runs q on a pooled connection. If the server has closed a reused connection, q is
// retried on another connection. loggedIn is false if no connection could be obtained.
func (p *pool) exchange(ctx context.Context, q query) (rows [][][]byte, loggedIn bool, err error) {
	err = p.turns.Do(ctx, func() error {
		for {
			c, fresh, err := p.get(ctx)
			loggedIn = err == nil
			if err != nil {
				return err
			}

			rows, err = p.queryOn(ctx, c, q)
			if fresh || !codeOf(err).connLost() || ctx.Err() != nil {
				return err
			}
		}
	})

	return rows, loggedIn, err
}

// get returns a connection for a request. fresh reports whether the connection is new.
func (p *pool) get(ctx context.Context) (c conn, fresh bool, err error) {
	var dialAt time.Time
	waited := false

	for {
		p.mu.Lock()
		if c = p.pop(); c != nil {
			p.mu.Unlock()
			return c, false, nil
		}

		if p.recall != nil {
			p.recall()
			p.recall, dialAt = nil, time.Now().Add(recallTimeout)
		}
		pause, changed := p.untilDial(dialAt), p.changed
		if pause <= 0 {
			p.dialing++
		} else if !waited {
			waited = true
			p.wanted++
			defer p.locked(p.served)
		}
		p.mu.Unlock()

		if pause > 0 {
			if ended := await(ctx, changed, pause); ended != nil {
				return nil, false, cmp.Or(err, ended)
			}
			continue
		}

		var others bool
		c, others, err = p.add(ctx)
		if err == nil || !others || retry.Ended(ctx) != nil {
			return c, true, err
		}
	}
}

// served records that a request has stopped waiting. The caller must hold mu.
func (p *pool) served() {
	p.wanted--
	p.signal()
}

// untilDial returns how long to wait for a busy connection before opening a new one. The caller
// must hold mu.
func (p *pool) untilDial(earliest time.Time) time.Duration {
	switch {
	case p.open+p.dialing >= p.turns.Limit:
		return time.Hour
	case p.open == 0:
		return 0
	}

	return max(time.Until(earliest), dialCooldown-time.Since(p.refusedAt))
}

// add opens a connection that the caller has already counted in p.dialing. others reports whether
// the pool has other open connections.
func (p *pool) add(ctx context.Context) (c conn, others bool, err error) {
	c, err = p.dial(ctx)

	p.mu.Lock()
	defer p.mu.Unlock()

	others = p.open > 0
	p.dialing--
	if err == nil {
		p.open++
	} else {
		p.refusedAt = time.Now()
		p.signal()
	}

	return c, others, err
}

// lend returns a connection for the listener, opening a new one only if the pool is empty. The pool
// calls recall when a request needs the connection back.
func (p *pool) lend(ctx context.Context, recall func()) (c conn, fresh bool, err error) {
	for {
		p.mu.Lock()
		if p.wanted == 0 {
			c = p.pop()
		}
		fresh = p.open+p.dialing == 0
		changed := p.changed
		if c != nil {
			p.recall = recall
		} else if fresh {
			p.dialing++
		}
		p.mu.Unlock()

		if c != nil {
			return c, false, nil
		}
		if fresh {
			break
		}
		if err := await(ctx, changed, time.Hour); err != nil {
			return nil, false, err
		}
	}

	c, _, err = p.add(ctx)
	if err == nil {
		p.locked(func() { p.recall = recall })
	}

	return c, true, err
}

// takeBack returns the listener's connection to the pool.
func (p *pool) takeBack(c conn, err error) {
	p.locked(func() { p.recall = nil })
	p.put(c, err)
}

// queryOn runs q on c, and then returns c to the pool.
func (p *pool) queryOn(ctx context.Context, c conn, q query) ([][][]byte, error) {
	type answer struct {
		rows [][][]byte
		err  error
	}

	sent, answered := time.Now(), make(chan answer, 1)
	wire, cut := context.WithCancel(p.life)
	go func() {
		defer cut()

		rows, err := q(wire, c)
		if besteffort.Is(ctx) && isStatementError(err) {
			p.put(c, nil) // the next renewal needs this connection if the server accepts no new one
		} else {
			p.put(c, err)
		}
		answered <- answer{rows: rows, err: err}
	}()

	select {
	case a := <-answered:
		return a.rows, a.err
	case <-ctx.Done():
	}

	if left := p.gracePeriod(ctx) - time.Since(sent); left > 0 {
		time.AfterFunc(left, cut)
	} else {
		cut()
		<-answered
	}

	return nil, ctx.Err()
}

// isStatementError reports whether the server rejected a statement and kept the connection open.
func isStatementError(err error) bool { return codeOf(err) != "" && !codeOf(err).connLost() }

func (p *pool) gracePeriod(ctx context.Context) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case p.open > 1:
		return 0
	case limiter.IsRenewal(ctx):
		return renewalGrace
	}

	return requestGrace
}

// put returns c to the pool. After most errors it closes c instead, because a failover may have
// pointed the host name at another server.
func (p *pool) put(c conn, err error) {
	p.mu.Lock()
	keep := p.life.Err() == nil && (err == nil || codeOf(err).rolledBack() || codeOf(err).interrupted())
	if keep {
		p.idle = append(p.idle, idleConn{conn: c, since: time.Now()})
		p.planTrim()
		p.signal()
	}
	p.mu.Unlock()

	if !keep {
		p.drop(c)
	}
}

func (p *pool) drop(c conn) {
	c.close()

	p.locked(func() {
		p.open--
		p.signal()
	})
}

// pop takes the most recently used idle connection, or returns nil. The caller must hold mu.
func (p *pool) pop() conn {
	if len(p.idle) == 0 {
		return nil
	}

	c := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]

	return c.conn
}

// planTrim schedules trim if the pool has more than one connection. The caller must hold mu.
func (p *pool) planTrim() {
	if p.open > 1 && !p.trimming {
		p.trimming = true
		time.AfterFunc(idleTimeout, p.trim)
	}
}

// trim closes connections that have been idle for idleTimeout, but keeps at least one open.
func (p *pool) trim() {
	var spare []idleConn
	p.locked(func() {
		n := 0
		for n < min(len(p.idle), p.open-1) && time.Since(p.idle[n].since) >= idleTimeout {
			n++
		}
		spare, p.idle = slices.Clone(p.idle[:n]), p.idle[n:]
	})

	for _, c := range spare {
		p.drop(c)
	}

	p.locked(func() {
		p.trimming = false
		p.planTrim()
	})
}

// CloseIdleConnections closes all idle connections, including the last one, without waiting for the
// server. The next request reconnects.
func (p *pool) CloseIdleConnections() {
	var idle []idleConn
	p.locked(func() {
		idle, p.idle = p.idle, nil
		p.open -= len(idle)
		p.signal()
	})

	for _, c := range idle {
		go c.close()
	}
}

// Close closes all connections.
func (p *pool) Close() error {
	p.end()

	var idle []idleConn
	p.locked(func() { idle, p.idle = p.idle, nil })
	for _, c := range idle {
		p.drop(c)
	}

	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()

	// Wait for busy connections to close cleanly too, or the server would log an error.
	for {
		p.mu.Lock()
		open, changed := p.open, p.changed
		p.mu.Unlock()

		if open == 0 || await(ctx, changed, time.Hour) != nil {
			return nil
		}
	}
}

func (p *pool) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	f()
}

// signal wakes the goroutines that are waiting on p.changed. The caller must hold mu.
func (p *pool) signal() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// await blocks until changed is closed, limit has elapsed or ctx ends, and returns ctx.Err().
func await(ctx context.Context, changed <-chan struct{}, limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()

	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}

	return ctx.Err()
}
