package dial

import (
	"context"
	"sync"
	"time"
)

// Allowance is the total time by which DNS lookups may extend the timeouts under one
// [WithAllowance].
const Allowance = 15 * time.Second

type allowanceKey struct{}

// allowance is the context value under allowanceKey.
type allowance struct {
	before time.Duration // time that the process had spent on DNS lookups when the allowance began
	limit  time.Duration
}

// WithAllowance returns a context under which [WithTimeout] does not count time spent on DNS
// lookups. It must not be used for renewing or releasing a lease.
//
// Lookups for any store of the process count, because connection pools dial without the context of
// the request that waits.
func WithAllowance(ctx context.Context) context.Context {
	return context.WithValue(ctx, allowanceKey{}, allowance{before: names.waiting.elapsed(), limit: Allowance})
}

// LimitAllowance returns a context under which further DNS lookups extend a new [WithTimeout] by at
// most d.
//
// context.WithTimeout cannot set such a limit, because it starts no timer if the parent's current
// deadline is earlier.
func LimitAllowance(ctx context.Context, d time.Duration) context.Context {
	a, ok := ctx.Value(allowanceKey{}).(allowance)
	if !ok {
		return ctx
	}

	a.limit = min(a.limit, AllowanceUsed(ctx)+d)
	return context.WithValue(ctx, allowanceKey{}, a)
}

// AllowanceUsed returns how much of the allowance of ctx has been used, or 0 if ctx has none.
func AllowanceUsed(ctx context.Context) time.Duration {
	a, ok := ctx.Value(allowanceKey{}).(allowance)
	if !ok {
		return 0
	}

	return min(names.waiting.elapsed()-a.before, a.limit)
}

// WithTimeout is context.WithTimeout, except that the deadline moves back while a DNS lookup uses
// the allowance of parent. It never moves past the deadline of parent.
//
// Code that has copied the deadline, for example to a socket, still times out at the earlier time.
// The caller should then repeat its request, which joins the lookup in progress.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if parent.Value(allowanceKey{}) == nil || timeout <= 0 {
		return context.WithTimeout(parent, timeout)
	}

	inner, cancel := context.WithCancelCause(parent)
	c := &extensible{Context: inner, parent: parent, cancel: cancel, base: time.Now().Add(timeout).Add(-AllowanceUsed(parent))}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(timeout, c.expire)

	return c, func() {
		cancel(nil)
		c.timer.Stop()
	}
}

// extensible is a context whose deadline is base plus the used allowance.
type extensible struct {
	context.Context
	parent context.Context
	cancel context.CancelCauseFunc
	base   time.Time

	mu    sync.Mutex
	timer *time.Timer
}

func (c *extensible) ownDeadline() time.Time { return c.base.Add(AllowanceUsed(c.parent)) }

func (c *extensible) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if left := time.Until(c.ownDeadline()); left > 0 && c.Err() == nil {
		c.timer.Reset(max(left, 10*time.Millisecond)) // left stays constant during a lookup, and may be tiny
		return
	}
	c.cancel(context.DeadlineExceeded)
}

func (c *extensible) Deadline() (time.Time, bool) {
	own := c.ownDeadline()
	if outer, ok := c.parent.Deadline(); ok && outer.Before(own) {
		return outer, true
	}

	return own, true
}

func (c *extensible) Err() error {
	err := c.Context.Err()
	if err != nil && context.Cause(c.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}

	return err
}

// Value bypasses the embedded context. Otherwise derived contexts would attach to it directly, and
// report a timeout as context.Canceled.
func (c *extensible) Value(key any) any { return c.parent.Value(key) }

// AfterFunc lets package context derive a context from c without starting a goroutine.
func (c *extensible) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(c.Context, f) }

// stopwatch measures the time during which at least one of several overlapping activities is in
// progress.
type stopwatch struct {
	mu     sync.Mutex
	active int
	since  time.Time
	total  time.Duration
}

func (s *stopwatch) start() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.active == 0 {
		s.since = time.Now()
	}
	s.active++
}

func (s *stopwatch) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.active--
	if s.active == 0 {
		s.total += time.Since(s.since)
	}
}

func (s *stopwatch) elapsed() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.active > 0 {
		return s.total + time.Since(s.since)
	}
	return s.total
}
