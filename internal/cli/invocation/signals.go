package invocation

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// Signals implements run.Shutdown. It handles the termination signals that arrive while there is no
// job to forward them to.
type Signals struct {
	*supervise.Signals
	shuttingDown bool // a termination signal arrived after the job ended
}

// Listen starts catching signals. Call it only once.
func Listen() *Signals { return &Signals{Signals: supervise.Listen()} }

// Interruption returns the error for a run that sig ended before the run acquired its lease.
func Interruption(sig syscall.Signal) error {
	return fmt.Errorf("%w while waiting for the lease", Signalled(sig))
}

// Requested reports whether a termination signal has arrived, even if it has already been handled.
func (s *Signals) Requested() bool { return s.Asked() != 0 }

// Interrupt calls f, and cancels its context when a signal arrives. In that case, request is the
// error from [Interruption].
func (s *Signals) Interrupt(f func(context.Context) error) (request, err error) {
	sig, err := s.cancelAfter(0, f)
	if sig == 0 {
		sig = s.Pending()
	}

	if sig == 0 {
		return nil, err
	}
	return Interruption(sig), err
}

// Hurry calls f, a cleanup step after the job has ended. Once a termination signal has arrived, f
// has run.ShutdownGrace to finish before its context is cancelled.
func (s *Signals) Hurry(f func(context.Context) error) error {
	if s.shuttingDown {
		ctx, cancel := context.WithTimeout(context.Background(), run.ShutdownGrace)
		defer cancel()
		return f(ctx)
	}

	sig, err := s.cancelAfter(run.ShutdownGrace, f)
	s.shuttingDown = sig != 0

	return err
}

// cancelAfter calls f, and cancels its context delay after a signal arrives. f must return promptly
// once it is cancelled.
func (s *Signals) cancelAfter(delay time.Duration, f func(context.Context) error) (syscall.Signal, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	var err error
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		defer panics.Catch(func(bug error) { err = bug })
		err = f(ctx)
	}()

	sig := s.Await(returned, nil)
	if sig != 0 {
		time.AfterFunc(delay, cancel)
	}
	<-returned

	return sig, err
}
