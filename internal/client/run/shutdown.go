package run

import (
	"context"
	"time"
)

// ShutdownGrace is how long a step after the job's end may go on, once the process is asked to end.
const ShutdownGrace = time.Second

// Shutdown is how a run learns that its process is asked to end. While the job runs, that is the job's business.
type Shutdown interface {
	// Interrupt calls ask, and ends its context at such a request. It returns an error for that request, or nil, and ask's error.
	Interrupt(ask func(context.Context) error) (request, err error)

	// Hurry calls a step after the job's end. If a request has come since that end, the step's context ends after ShutdownGrace.
	Hurry(step func(context.Context) error) error

	// Requested reports whether any request has come.
	Requested() bool
}

// ContextShutdown takes the end of a context for the request.
type ContextShutdown struct {
	Context context.Context

	jobKnew bool
}

// TellJob reports whether the request has come while the job ran. Call it when the job has ended.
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
