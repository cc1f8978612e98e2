package catchup

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// ledger holds the store's information about the ticks of one schedule. Its methods decide which
// ticks must be caught up.
type ledger struct {
	expr, zone string
	cron       *schedule.Schedule
	key        *core.Entry // nil if the store is down
	stretches  []core.Stretch
}

func newLedger(expr, zone string, key *core.Entry) ledger {
	l := ledger{expr: expr, zone: zone, cron: schedule.Recorded(expr, zone), key: key}
	if key != nil && l.cron != nil {
		other := func(s core.Stretch) bool { return !schedule.SameTicks(s.Schedule, s.Zone, expr, zone) }
		l.stretches = slices.DeleteFunc(slices.Clone(key.Ledger), other)
	}

	return l
}

// owedBetween returns the oldest missed or interrupted tick that lies strictly between `after` and
// `before`. It returns the zero time if there is none.
//
// A tick that another host is catching up on is returned too, so that this host does not run a
// later tick first.
func (l ledger) owedBetween(after, before time.Time) time.Time {
	for _, s := range l.stretches {
		if s.Fate == core.TickPaused || !s.Last.After(after) {
			continue
		}

		tick := s.First
		if !tick.After(after) {
			tick = l.cron.After(after)
		}
		for s.Fate == core.TickRunning && s.Has(tick) && l.runsOnTime(tick) {
			tick = l.cron.After(tick)
		}

		if s.Has(tick) && tick.Before(before) {
			return tick
		}
	}

	return time.Time{}
}

// runsOnTime reports whether tick has a run in progress that started before the next tick was due.
// That is an ordinary scheduled run rather than a catch-up run, so later ticks need not wait for it
// if --slots allows concurrent runs.
func (l ledger) runsOnTime(tick time.Time) bool {
	return slices.ContainsFunc(l.key.Running(), func(s backends.State) bool {
		return s.RunID == tick.UTC().Format(time.RFC3339) && s.AcquiredAt.Before(l.cron.After(tick))
	})
}

// fateOf returns the state that the store reports for an unfinished tick, such as
// core.TickRunning. It returns "" if the tick has finished or is unknown to the store.
func (l ledger) fateOf(tick time.Time) core.Fate {
	if i := slices.IndexFunc(l.stretches, func(s core.Stretch) bool { return s.Has(tick) }); i >= 0 {
		return l.stretches[i].Fate
	}
	return ""
}

// mayHaveFailed reports whether the run scheduled at tick may have ended without success. If it
// returns false, the caller need not query the store to find out.
func (l ledger) mayHaveFailed(tick time.Time) bool {
	open := l.fateOf(tick) != "" || tick.After(l.key.At) || l.neverRan()

	last := l.key.LastSuccess()
	succeeded := last != nil && last.RunID == holder.Tick{At: tick}.RunID()

	return !open && !succeeded
}

// neverRan reports whether the store shows that the job has never started. It also returns true if
// `lockrun forget` has erased all of the job's runs.
func (l ledger) neverRan() bool {
	started := func(r backends.Record) bool { return r.Outcome.Started() && !health.IsMark(&r) }
	return l.key != nil && len(health.OwnRuns(l.key)) == 0 && !slices.ContainsFunc(l.key.Recent, started)
}

// predates reports whether tick was due before the job began to use its current schedule, as far as
// the store knows. It returns false if the store is unavailable.
func (l ledger) predates(tick time.Time) bool {
	if l.key == nil {
		return false
	}

	seen := func(s core.SeenSchedule) bool {
		return s.Since.Before(tick) && schedule.SameTicks(s.Schedule, s.Zone, l.expr, l.zone)
	}
	ranBefore := func(r backends.Record) bool {
		// Search the run history for the schedule too. l.key.Schedules may be incomplete, because
		// lockrun 1.0.0 removes a schedule from that list when another schedule replaces it.
		return r.Schedule != "" && r.StartedAt.Before(tick) && schedule.SameTicks(r.Schedule, cmp.Or(r.Zone, l.zone), l.expr, l.zone)
	}

	return !slices.ContainsFunc(l.key.Schedules, seen) && !slices.ContainsFunc(l.key.Recent, ranBefore)
}

// excused reports whether tick should be skipped because it was due during a pause that had already
// ended when this invocation began, at `start`.
//
// An invocation that began during the pause may wait for the pause to end and then run the tick,
// like any other run.
func (l ledger) excused(tick, start time.Time) bool {
	if l.fateOf(tick) != core.TickPaused || health.PauseOf(l.key) != nil {
		return false
	}
	return !slices.ContainsFunc(l.key.States[0].Pauses, func(p backends.PastPause) bool { return p.To.After(start) })
}
