package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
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

// FindTick returns the tick of a run that was started so long ago. The store's clock decides, so that hosts agree.
func FindTick(ctx context.Context, store backends.Backend, expr string, ago time.Duration, o Options) (Tick, error) {
	s, err := schedule.Parse(expr)
	if err != nil {
		return Tick{}, &backends.UsageError{What: "the schedule", Why: "it " + err.Error()}
	}

	began := o.now()
	now, err := Retry(ctx, o.timeout(), store.Now)

	// A slow answer may show the clock at any moment of the wait, and so lead to the next tick.
	if waited := o.now() - began; err == nil && waited > time.Second {
		ago += waited
		now, err = Retry(ctx, o.timeout(), store.Now)
	}
	if err != nil {
		return Tick{}, err
	}

	started := now.Add(-ago)
	at := s.Tick(started)
	return Tick{At: at, Next: s.After(at), Started: started, Zone: s.Zone()}, nil
}
