package storeset

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// SecondStart is the first tick of a moved job's new schedule, in a period that has had its run.
type SecondStart struct {
	Job  core.InstalledJob // as it will be passed to core.Expecter.Expect
	Tick time.Time

	By, Host string // who installs the job
	PID      int
}

// MaySkip returns the twin that makes start unnecessary, or nil if [Set.Skip] must not skip start.
// It reads only the main store, and writes nothing.
func (s *Set) MaySkip(ctx context.Context, start SecondStart) (*core.Twin, error) {
	main, err := s.Main().Open()
	if err != nil {
		return nil, err
	}
	return retry.Within(ctx, s.Timeout, func(ctx context.Context) (*core.Twin, error) {
		return main.SkippableStart(ctx, start.Job, start.Tick)
	})
}

// Skip is like [Set.MaySkip], but unless the result is nil, it also marks the tick as done in all
// stores. All stores with the Backend role must be available. The tick may be done already.
func (s *Set) Skip(ctx context.Context, start SecondStart) (*core.Twin, error) {
	twin, err := s.MaySkip(ctx, start)
	if twin == nil || err != nil {
		return nil, err
	}

	mark := backends.Record{Key: start.Job.Key, RunID: schedule.RunID(start.Tick), Schedule: start.Job.Schedule, Zone: start.Job.Zone,
		Outcome: backends.Succeeded, Reason: reason.Marked("the job has moved, and has run at the tick " + twin.RunID),
		Holder: start.By, Host: start.Host, PID: start.PID, Owner: backends.NewOwner()}

	v := s.Visit(Backend)
	for _, m := range s.Members {
		if v.copyMark(ctx, m, mark); v.Err() != nil {
			return nil, v.Err()
		}
	}
	return twin, nil
}

// copyMark writes mark to the store m, unless its run id is done there.
func (v *Visit) copyMark(ctx context.Context, m *Member, mark backends.Record) {
	v.Ask(m, func(b core.Backend) error {
		err := v.set.retry(ctx, func(ctx context.Context) error { return b.MarkDone(ctx, mark) })
		if errors.As(err, new(*backends.DoneError)) {
			return nil
		}
		return err
	})
}
