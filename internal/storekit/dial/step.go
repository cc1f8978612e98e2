package dial

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

// Step is one stage of setting up a connection.
type Step int

// The steps, in the order in which they take place.
const (
	Lookup Step = iota
	Connect
	Handshake
	Login
)

func (s Step) String() string {
	return [...]string{"DNS lookup", "connection", "TLS handshake", "authentication"}[s]
}

// Error is the failure of a step.
type Error struct {
	Step Step
	Err  error
}

func (e *Error) Error() string { return e.Step.String() + " failed: " + e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Timeout lets a *url.Error around e report a timeout.
func (e *Error) Timeout() bool { return IsTimeout(e.Err) }

// FailedAt reports whether err is a failure of step.
func FailedAt(step Step, err error) bool {
	failed, ok := errors.AsType[*Error](err)
	return ok && failed.Step == step
}

// IsTimeout reports whether err is the timeout of a context, a connection or a name server.
func IsTimeout(err error) bool {
	network, ok := errors.AsType[net.Error](err)
	return errors.Is(err, context.DeadlineExceeded) || (ok && network.Timeout())
}

// During attributes a timeout to step, unless it has a step already. It returns other errors
// unchanged.
func During(step Step, err error) error {
	if !IsTimeout(err) || errors.As(err, new(*Error)) {
		return err
	}

	return &Error{Step: step, Err: err}
}

// Trace records the steps in progress. Most client libraries connect in the background and return
// only the context's error when a request times out, so the step has to be added afterwards. The
// zero value is ready for concurrent use.
type Trace struct {
	mu    sync.Mutex
	steps [Login + 1]span
}

// span is the latest period during which at least one connection was at a step.
type span struct {
	active       int
	began, ended time.Time
}

// retryGap is the longest interruption within a span. It joins a step that has timed out to its
// immediate retry.
const retryGap = 50 * time.Millisecond

type traceKey struct{}

// Context returns a context with which a [Dialer] records its steps in t.
func (t *Trace) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, traceKey{}, t)
}

func traceOf(ctx context.Context) *Trace {
	if t, ok := ctx.Value(traceKey{}).(*Trace); ok {
		return t
	}

	return new(Trace)
}

// Begin marks step as in progress until end is first called.
func (t *Trace) Begin(step Step) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := &t.steps[step]
	if s.active == 0 && time.Since(s.ended) > retryGap {
		s.began = time.Now()
	}
	s.active++

	return sync.OnceFunc(func() {
		t.mu.Lock()
		defer t.mu.Unlock()

		s.active--
		s.ended = time.Now()
	})
}

// BeginHandshake is Begin for a library that performs the handshake itself, using the returned copy
// of config.
func (t *Trace) BeginHandshake(config *tls.Config) *tls.Config {
	end := t.Begin(Handshake)

	traced := config.Clone()
	traced.VerifyConnection = func(state tls.ConnectionState) error {
		end()
		if config.VerifyConnection == nil {
			return nil
		}
		return config.VerifyConnection(state)
	}

	return traced
}

// Attribute is [During] for the earliest step in progress, if there is one. If the deadline of ctx
// has passed, the step at that time counts, because the library may since have abandoned the step
// or started to reconnect.
func (t *Trace) Attribute(ctx context.Context, err error) error {
	at := time.Now()
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(at) {
		at = deadline
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	for step, s := range t.steps {
		if !s.began.After(at) && (s.active > 0 || !s.ended.Before(at)) {
			return During(Step(step), err)
		}
	}

	return err
}
