package catchup

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// book is what a store has said about the ticks of one schedule. Its methods are the rules for what is owed.
type ledger struct {
	expr, zone string
	cron       *schedule.Schedule
	key        *backends.Entry // nil if the store is down
	stretches  []backends.Stretch
}

func newLedger(expr, zone string, key *backends.Entry) ledger {
	b := ledger{expr: expr, zone: zone, cron: schedule.Recorded(expr, zone), key: key}
	if key != nil && b.cron != nil {
		other := func(s backends.Stretch) bool { return !schedule.SameTicks(s.Schedule, s.Zone, expr, zone) }
		b.stretches = slices.DeleteFunc(slices.Clone(key.Ticks), other)
	}

	return b
}

// owedBetween returns the oldest tick between two times that has never started or was interrupted, or the zero time.
// A tick that another host is making up for counts too, so that nobody passes it.
func (b ledger) owedBetween(after, before time.Time) time.Time {
	for _, s := range b.stretches {
		if s.Fate == backends.TickPaused || !s.Last.After(after) {
			continue
		}

		tick := s.First
		if !tick.After(after) {
			tick = b.cron.After(after)
		}
		for s.Fate == backends.TickRunning && s.Has(tick) && b.runsOnTime(tick) {
			tick = b.cron.After(tick)
		}

		if s.Has(tick) && tick.Before(before) {
			return tick
		}
	}

	return time.Time{}
}

// runsOnTime reports whether a run of the tick has begun before the next one. With several slots, that is in nobody's way.
func (b ledger) runsOnTime(tick time.Time) bool {
	return slices.ContainsFunc(b.key.Running(), func(s backends.State) bool {
		return s.RunID == tick.UTC().Format(time.RFC3339) && s.AcquiredAt.Before(b.cron.After(tick))
	})
}

// fateOf returns "" for a tick that has run to its end, or of which the store knows nothing.
func (b ledger) fateOf(tick time.Time) backends.Fate {
	if i := slices.IndexFunc(b.stretches, func(s backends.Stretch) bool { return s.Has(tick) }); i >= 0 {
		return b.stretches[i].Fate
	}
	return ""
}

// mayHaveFailed reports whether a tick may have ended without success. If not, that spares a request.
func (b ledger) mayHaveFailed(tick time.Time) bool {
	open := b.fateOf(tick) != "" || tick.After(b.key.At) || b.neverRan()

	last := b.key.LastSuccess()
	succeeded := last != nil && last.RunID == holder.Tick{At: tick}.RunID()

	return !open && !succeeded
}

// neverRan reports whether no job has started under the key, since it was new or forgotten.
func (b ledger) neverRan() bool {
	started := func(r backends.Record) bool { return r.Outcome.Started() && !health.IsMark(&r) }
	return b.key != nil && len(health.OwnRuns(b.key)) == 0 && !slices.ContainsFunc(b.key.Recent, started)
}

// predates reports whether a tick is known to have come before the store first saw its schedule.
func (b ledger) predates(tick time.Time) bool {
	if b.key == nil {
		return false
	}

	seen := func(s backends.SeenSchedule) bool {
		return s.Since.Before(tick) && schedule.SameTicks(s.Schedule, s.Zone, b.expr, b.zone)
	}
	ranBefore := func(r backends.Record) bool { // release 1.0.0 drops a schedule from the list once another has followed it
		return r.Schedule != "" && r.StartedAt.Before(tick) && schedule.SameTicks(r.Schedule, cmp.Or(r.Zone, b.zone), b.expr, b.zone)
	}

	return !slices.ContainsFunc(b.key.Schedules, seen) && !slices.ContainsFunc(b.key.Recent, ranBefore)
}

// excused reports whether a tick came during a pause that was over at a later start. One that meets the pause itself may
// wait for its end, like any run.
func (b ledger) excused(tick, start time.Time) bool {
	if b.fateOf(tick) != backends.TickPaused || health.PauseOf(b.key) != nil {
		return false
	}
	return !slices.ContainsFunc(b.key.States[0].Pauses, func(p backends.PastPause) bool { return p.To.After(start) })
}
