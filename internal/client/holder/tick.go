package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/dial"
)

// Tick is the scheduled time that a run belongs to. It determines the run id.
type Tick struct {
	At, Next time.Time
	Started  time.Time // when the run was started, by the store's clock
	Zone     string    // the time zone in which the schedule was evaluated

	// StoreLag is the least amount by which the store's clock is behind the host's. It is negative
	// if the store's clock is ahead.
	StoreLag time.Duration
}

// RunID returns the tick's run id, which is its time in UTC.
func (t Tick) RunID() string { return t.At.UTC().Format(time.RFC3339) }

// BetweenTicks reports whether the run started so long after its tick that a scheduler such as cron
// is unlikely to have started it. The threshold is 15 minutes, or half of the interval between
// ticks if that is shorter.
func (t Tick) BetweenTicks() bool {
	return t.Started.Sub(t.At) > min(15*time.Minute, t.Next.Sub(t.At).Abs()/2)
}

// PunctualOnHost reports whether the host's clock, unlike the store's, may have shown a scheduled
// time when the run started. It is meaningful only if BetweenTicks is true.
func (t Tick) PunctualOnHost() bool {
	t.Started = t.Started.Add(t.StoreLag)
	earliestForNext := t.Next.Add(-min(time.Minute, t.Next.Sub(t.At)/4)) // see schedule.Schedule.Tick

	return !t.BetweenTicks() || t.Started.After(earliestForNext)
}

// FindTick returns the tick of the schedule expr that a run belongs to. An empty zone means the
// host's, and ago is the time since the run started. FindTick uses the store's clock, so that all
// hosts agree.
func FindTick(ctx context.Context, store core.Backend, expr, zone string, ago time.Duration, o Options) (Tick, error) {
	tick, _, err := FindTickWith(ctx, store.Now, store.TickTime, expr, zone, ago, o)
	return tick, err
}

// FindTickWith is like FindTick, but takes the store's time from a read that the caller needs
// anyway, which saves a request. It calls `ask` to perform the read, and timeOf to extract the time
// from the response.
func FindTickWith[T any](ctx context.Context, ask func(context.Context) (T, error), timeOf func(T) time.Time,
	expr, zone string, ago time.Duration, o Options) (_ Tick, answer T, _ error) {
	s, err := schedule.ParseIn(expr, zone)
	if err != nil {
		return Tick{}, answer, &backends.UsageError{What: "the schedule", Why: "it " + err.Error()}
	}

	began := o.Now()
	type reading struct {
		answer  T
		started time.Time
		took    time.Duration
		lag     time.Duration
	}
	read := func(ctx context.Context) (reading, error) {
		sent := o.Now()
		answer, err := ask(ctx)
		if err != nil {
			return reading{}, err
		}

		shown, took := timeOf(answer), o.Now()-sent
		lag := time.Since(shown) // too high by up to took
		if lag > 0 {
			lag = max(lag-took, 0)
		}
		return reading{answer: answer, started: shown.Add(-ago - (sent - began)), took: took, lag: lag}, nil
	}

	if !o.AwaitsStore() { // if the run does not wait for the store, both reads below share one timeout
		var cancel context.CancelFunc
		ctx, cancel = dial.WithTimeout(ctx, o.timeout())
		defer cancel()
	}

	// The store may have read its clock at any moment during the request, so the run's start time
	// is only known to lie between `earliest` and r.started. If the request was slow and those two
	// times belong to different ticks, read the clock again.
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
	return Tick{At: at, Next: s.After(at), Started: r.started, Zone: s.Zone(), StoreLag: r.lag}, r.answer, nil
}
