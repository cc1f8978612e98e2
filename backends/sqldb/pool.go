package sqldb

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
)

const (
	defaultConnections = 10

	spareFor = 5 * time.Second        // a connection stays open unused, unless it is the last
	fullFor  = time.Second            // no connection is added after the server has refused one
	handBack = 500 * time.Millisecond // a request waits for the listener's connection, which may be dead

	// The last connection gives a request at least so long, even if its caller has left.
	requestTime = time.Second
	renewalTime = 15 * time.Second
)

var errClosed = errors.New("the store is closed")

// pool has a store's connections. A server that is full gives no connection back, so a run must keep the one that it has:
//
//   - The listener only borrows an idle connection, and hands it back as soon as a request needs it.
//   - If the server refuses another connection, a request waits for one that is in use.
//   - To cut off a request breaks its connection. So on the last one it goes on for a while without its caller.
//
// The client libraries are used below database/sql, which would decide by itself what to send again.
type pool struct {
	dial  func(context.Context) (conn, error)
	turns backends.Turns

	life context.Context // ends with Close
	end  context.CancelFunc

	mu        sync.Mutex
	idle      []idleConn // the one that was used last is last
	open      int        // idle and in use
	dialing   int
	wanted    int // by so many requests that wait; the listener goes after them
	refusedAt time.Time
	recall    func()        // asks the listener for its connection; nil if it has none, or has been asked
	changed   chan struct{} // closed when a connection is returned or gone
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

// exchange sends a query. The server may have closed an idle connection, and then the query is sent again on another.
// loggedIn is false if there was no connection to send it on.
func (p *pool) exchange(ctx context.Context, q query) (rows [][][]byte, loggedIn bool, err error) {
	err = p.turns.Do(ctx, func() error {
		for {
			c, fresh, err := p.get(ctx)
			loggedIn = err == nil
			if err != nil {
				return err
			}

			rows, err = p.askOn(ctx, c, q)
			if fresh || !codeOf(err).cut() || ctx.Err() != nil {
				return err
			}
		}
	})

	return rows, loggedIn, err
}

// get returns a connection for a request.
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
			p.recall, dialAt = nil, time.Now().Add(handBack)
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
		if err == nil || !others || backends.Ended(ctx) != nil {
			return c, true, err
		}
	}
}

// served notes that a request waits no more. It needs mu.
func (p *pool) served() {
	p.wanted--
	p.signal()
}

// untilDial returns how long to wait for a connection that is in use, before making another. It needs mu.
func (p *pool) untilDial(earliest time.Time) time.Duration {
	switch {
	case p.open+p.dialing >= p.turns.Limit:
		return time.Hour
	case p.open == 0:
		return 0
	}

	return max(time.Until(earliest), fullFor-time.Since(p.refusedAt))
}

// add makes the connection that its caller has counted in dialing. It reports whether there are others.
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

// lend returns a connection for the listener, which only gets a new one if there is no other. recall asks for it back.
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

// takeBack is put for the listener's connection.
func (p *pool) takeBack(c conn, err error) {
	p.locked(func() { p.recall = nil })
	p.put(c, err)
}

// askOn sends a query, and returns the connection to the pool.
func (p *pool) askOn(ctx context.Context, c conn, q query) ([][][]byte, error) {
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

	if left := p.leastTime(ctx) - time.Since(sent); left > 0 {
		time.AfterFunc(left, cut)
	} else {
		cut()
		<-answered
	}

	return nil, ctx.Err()
}

// isStatementError reports whether the server rejected a statement and kept the connection open.
func isStatementError(err error) bool { return codeOf(err) != "" && !codeOf(err).cut() }

func (p *pool) leastTime(ctx context.Context) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case p.open > 1:
		return 0
	case backends.IsRenewal(ctx):
		return renewalTime
	}

	return requestTime
}

// put ends the use of a connection. After most errors it is closed, since after a failover the name may lead to another server.
func (p *pool) put(c conn, err error) {
	p.mu.Lock()
	keep := p.life.Err() == nil && (err == nil || codeOf(err).undone() || codeOf(err).interrupted())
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

// pop needs mu.
func (p *pool) pop() conn {
	if len(p.idle) == 0 {
		return nil
	}

	c := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]

	return c.conn
}

// planTrim needs mu.
func (p *pool) planTrim() {
	if p.open > 1 && !p.trimming {
		p.trimming = true
		time.AfterFunc(spareFor, p.trim)
	}
}

// trim gives the server back the connections that were only needed for a moment.
func (p *pool) trim() {
	var spare []idleConn
	p.locked(func() {
		n := 0
		for n < min(len(p.idle), p.open-1) && time.Since(p.idle[n].since) >= spareFor {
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

// CloseIdleConnections gives the server back all connections that are not in use, the last one too. It does not wait for
// the server. The next request logs in again.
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

func (p *pool) Close() error {
	p.end()

	var idle []idleConn
	p.locked(func() { idle, p.idle = p.idle, nil })
	for _, c := range idle {
		p.drop(c)
	}

	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()

	for { // those in use say goodbye too, or the server would log an error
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

// signal needs mu.
func (p *pool) signal() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// await returns when something has changed or the time is up, and an error if ctx ends first.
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
