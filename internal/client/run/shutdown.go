package run

import (
	"context"
	"time"
)

// ShutdownGrace is how long a cleanup step, such as the release, may continue after a shutdown
// request.
const ShutdownGrace = time.Second

// Shutdown notifies a run that the process has been asked to exit, for example by SIGTERM. It is
// used only before the job starts and after it ends, because a running Job handles such requests
// itself.
type Shutdown interface {
	// Interrupt calls `ask` with a context that is cancelled if a shutdown is requested. It returns
	// the reason for the shutdown in `request`, which is nil if there was no shutdown, and the
	// error from `ask` in `err`.
	Interrupt(ask func(context.Context) error) (request, err error)

	// Hurry calls `step` to clean up after the job, for example to release the lease. If a shutdown
	// is requested after the job has ended, Hurry allows `step` to continue for ShutdownGrace, and
	// then cancels its context.
	Hurry(step func(context.Context) error) error

	// Requested reports whether a shutdown has been requested.
	Requested() bool
}

// ContextShutdown is a Shutdown that treats the cancellation of Context as the shutdown request.
type ContextShutdown struct {
	Context context.Context

	jobKnew bool
}

// TellJob must be called when the job has ended. It reports whether s.Context was cancelled while
// the job ran.
//
// If so, the cancellation was meant only for the job, and TellJob marks it as handled. Later
// cleanup that runs through s.Hurry, such as releasing the lease, is then not cut short.
func (s *ContextShutdown) TellJob() bool {
	s.jobKnew = s.Requested()
	return s.jobKnew
}

func (s *ContextShutdown) Requested() bool { return s.Context.Err() != nil }

func (s *ContextShutdown) Interrupt(ask func(context.Context) error) (request, err error) {
	err = ask(s.Context)
	return s.Context.Err(), err
}

func (s *ContextShutdown) Hurry(step func(context.Context) error) error {
	if s.jobKnew || s.Context.Done() == nil {
		return step(context.Background())
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(s.Context, func() { time.AfterFunc(ShutdownGrace, cancel) })()

	return step(ctx)
}
