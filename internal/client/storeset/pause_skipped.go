package storeset

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// SkippedTicks describes the ticks of one job that a pause has skipped.
type SkippedTicks struct {
	Key      string
	Ticks    int
	Last     time.Time
	Schedule *schedule.Schedule // of the last tick
}

// SkippedByPause returns the ticks that the latest pause has skipped, for each key that can run
// again according to resumed, the result of passing keys to [Set.Resume]. It omits the ticks for
// which a run is waiting or has started in any store, and fails if a Backend store is unavailable.
func (s *Set) SkippedByPause(ctx context.Context, keys Keys, resumed Resumed) (all []SkippedTicks, _ error) {
	sel := core.Selection{Keys: slices.Compact(slices.Sorted(slices.Values(resumed.withPausedTicks))), Prefix: keys.Prefix, Queues: true, Skipped: s.Skipped}
	if len(sel.Keys) == 0 {
		return nil, nil
	}

	paused, taken := map[string][]core.Stretch{}, map[string][]time.Time{}

	v := s.Visit(Backend)
	v.Each(Leases, func(m *Member, b core.Backend) error {
		// A survey lists the queues first, so it misses no waiter that is just acquiring its key.
		for e, err := range b.Survey(ctx, sel) {
			if err != nil {
				return err
			}

			if _, found := paused[e.Key]; !found && m.Is(Backend) && len(e.Schedules)+len(e.Expected) > 0 {
				paused[e.Key] = ticksOfLatestPause(e)
			}
			if len(paused[e.Key]) > 0 || len(s.Members) > 1 {
				taken[e.Key] = append(taken[e.Key], takenTicks(e)...)
			}
		}
		return nil
	})
	if v.Err() != nil {
		return nil, v.Err()
	}

	for _, key := range resumed.Keys {
		if job := countSkipped(key, paused[key], taken[key]); job.Ticks > 0 {
			all = append(all, job)
		}
	}
	return all, nil
}

// ticksOfLatestPause returns the key's paused ticks since its latest pause began.
func ticksOfLatestPause(e *core.Entry) (all []core.Stretch) {
	pauses := e.States[0].Pauses
	if len(pauses) == 0 {
		return nil
	}

	// The store keeps few past pauses. If all of them belong to one series, that series may have
	// begun earlier, so it gets all the consecutive paused ticks that lead up to it.
	start, n := latestSeries(pauses)
	mayBeLonger := n > 1 && n == len(pauses)

	for _, s := range e.Ticks {
		if s.Fate != core.TickPaused {
			continue
		}

		leadsUp := !schedule.Recorded(s.Schedule, s.Zone).After(s.Last).Before(start)
		if !mayBeLonger || !leadsUp {
			s.First = schedule.Latest(s.First, start)
		}
		if !s.First.After(s.Last) {
			all = append(all, s)
		}
	}
	return all
}

// latestSeries returns the start and the number of the last pauses that overlap or replace each
// other. pauses must be sorted by their ends, and must not be empty.
func latestSeries(pauses []backends.PastPause) (start time.Time, n int) {
	const rounding = time.Millisecond // between the end of a pause and the start of its replacement

	start = pauses[len(pauses)-1].From
	for _, p := range slices.Backward(pauses) {
		if n > 0 && p.To.Add(rounding).Before(start) {
			break
		}
		if n++; p.From.Before(start) {
			start = p.From
		}
	}
	return start, n
}

// takenTicks returns the ticks for which a run is waiting, is in progress or has recently ended.
func takenTicks(e *core.Entry) (ticks []time.Time) {
	add := func(runID string) {
		if tick, isTick := schedule.ParseTick(runID); isTick {
			ticks = append(ticks, tick)
		}
	}

	for _, waiter := range e.States[0].Queue {
		add(waiter.RunID)
	}
	for _, lease := range e.States {
		add(lease.RunID)
	}
	for _, r := range e.Recent {
		if r.Outcome.Started() {
			add(r.RunID)
		}
	}
	return ticks
}

// countSkipped counts the ticks in paused that are not among taken.
func countSkipped(key string, paused []core.Stretch, taken []time.Time) SkippedTicks {
	slices.SortFunc(taken, time.Time.Compare)
	taken = slices.CompactFunc(taken, time.Time.Equal)

	job := SkippedTicks{Key: key}
	for _, s := range paused {
		cron := schedule.Recorded(s.Schedule, s.Zone) // not nil, or the survey would have omitted s
		n, last := cron.Count(s.First, s.Last), s.Last
		for _, tick := range slices.Backward(taken) {
			if s.Has(tick) && cron.Has(tick) {
				n--
			}
			if tick.Equal(last) {
				last = cron.Before(last.Add(-time.Second))
			}
		}

		if job.Ticks += n; n > 0 && last.After(job.Last) {
			job.Last, job.Schedule = last, cron
		}
	}
	return job
}
