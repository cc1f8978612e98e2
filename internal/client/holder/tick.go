package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Tick is the point of a schedule that a run is named after.
type Tick struct {
	At, Next time.Time
	Started  time.Time // when the run was started, by the store's clock
	Zone     string    // in which the schedule was read
}

// RunID returns the name of the run.
func (t Tick) RunID() string { return t.At.UTC().Format(time.RFC3339) }

// BetweenTicks reports whether the run was started so long after its tick that no scheduler can have meant that one.
func (t Tick) BetweenTicks() bool {
	return t.Started.Sub(t.At) > min(15*time.Minute, t.Next.Sub(t.At).Abs()/2)
}

// FindTick returns the tick of a run that was started so long ago. The store's clock decides, so that hosts agree.
func FindTick(ctx context.Context, store full.Backend, expr string, ago time.Duration, o Options) (Tick, error) {
	tick, _, err := FindTickWith(ctx, store.Now, store.TickTime, expr, ago, o)
	return tick, err
}

// FindTickWith is FindTick for a caller that has to read from the store anyway. timeOf finds the clock in the answer.
func FindTickWith[T any](ctx context.Context, ask func(context.Context) (T, error), timeOf func(T) time.Time,
	expr string, ago time.Duration, o Options) (_ Tick, answer T, _ error) {
	s, err := schedule.Parse(expr)
	if err != nil {
		return Tick{}, answer, &backends.UsageError{What: "the schedule", Why: "it " + err.Error()}
	}

	began := o.Now()
	type reading struct {
		answer  T
		started time.Time
		took    time.Duration
	}
	read := func(ctx context.Context) (reading, error) {
		sent := o.Now()
		answer, err := ask(ctx)
		if err != nil {
			return reading{}, err
		}
		return reading{answer: answer, started: timeOf(answer).Add(-ago - (sent - began)), took: o.Now() - sent}, nil
	}

	if !o.AwaitsStore() { // such a run has one deadline
		var cancel context.CancelFunc
		ctx, cancel = dial.WithTimeout(ctx, o.timeout())
		defer cancel()
	}

	// A slow answer may show the clock at any moment of the wait, and so lead to the next tick.
	r, err := Read(ctx, o, read)
	earliest := r.started.Add(-r.took)

	switch {
	case err != nil || r.took <= time.Second:
	case s.Tick(earliest).Equal(s.Tick(r.started)):
		r.started = earliest
	default:
		r, err = Read(ctx, o, read)
	}
	if err != nil {
		return Tick{}, answer, err
	}

	at := s.Tick(r.started)
	return Tick{At: at, Next: s.After(at), Started: r.started, Zone: s.Zone()}, r.answer, nil
}
