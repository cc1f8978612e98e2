package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Fates returns the ranges of past ticks (scheduled times) that have not run to completion, oldest
// first. It first brings d.Ledger, which tracks those ticks, up to date.
func (d *Document) Fates(at Moment) (all []core.Stretch) {
	d.Settle(at)

	b := newBookkeeper(d, at)
	for i := range b.Calendars {
		all = append(all, b.fates(&b.Calendars[i])...)
	}
	return oldestFirst(all)
}

func oldestFirst(all []core.Stretch) []core.Stretch {
	slices.SortStableFunc(all, func(a, b core.Stretch) int { return a.First.Compare(b.First) })
	return all
}

func (b *bookkeeper) fates(c *Calendar) (all []core.Stretch) {
	cron := c.cron()
	if cron == nil || len(c.Open) == 0 {
		return nil
	}

	open := c.Open.upTo(cron, b.at.Now.Unix())
	for _, l := range b.d.Slots {
		if t, isTick := schedule.ParseTick(l.RunID); isTick && l.Live(b.at) && open.at(t.Unix()).fate() == core.TickInterrupted {
			open = open.with(cron, running, t.Unix(), t.Unix())
		}
		if l.Live(b.at) && !l.Provisional {
			open = b.d.withoutTwinsOf(l.RunID, c, open, b.at)
		}
	}
	if last, isDue := b.dueTick(c, b.at.Now); isDue {
		open = open.with(cron, due, last.Unix(), last.Unix())
	}

	for _, s := range open {
		first, last := time.Unix(s.first, 0).UTC(), time.Unix(s.last, 0).UTC()
		if fate := s.entry.fate(); fate != "" {
			all = append(all, core.Stretch{Fate: fate, Schedule: c.Schedule, Zone: c.Zone, First: first, Last: last, Ticks: cron.Count(first, last)})
		}
	}

	return all
}

// dueTick returns the most recent tick as of now. isDue is true if the tick has not started but is
// still within its grace period.
func (b *bookkeeper) dueTick(c *Calendar, now time.Time) (tick time.Time, isDue bool) {
	tick = c.cron().Before(now)
	unstarted := !c.Over && c.Open.at(tick.Unix()) == missed

	return tick, unstarted && now.Sub(tick) < b.gracePeriod(c.cron(), tick)
}

// gracePeriod returns how long the latest tick may remain unstarted before it counts as missed. The
// period is longer for a job that usually starts late.
func (b *bookkeeper) gracePeriod(cron *schedule.Schedule, tick time.Time) time.Duration {
	var delay time.Duration
	for _, r := range b.records() {
		if t, isTick := schedule.ParseTick(r.RunID); isTick && r.Attempt <= 1 && punctual(cron, r, t) {
			delay = max(delay, r.StartedAt.Add(-r.Waited).Sub(t))
		}
	}

	interval := cron.After(tick).Sub(tick)
	return max(min(delay, latestStart), b.splay) + min(max(interval/10, 2*time.Minute), time.Hour)
}

// SeenSchedules returns the schedules recorded in the ledger, and those whose runs another zone has
// kept out of it. The caller must call Settle first.
func (d *Document) SeenSchedules() (all []core.SeenSchedule) {
	for _, id := range d.refusedByZone() {
		all = append(all, core.SeenSchedule{Schedule: d.Runs[id].Schedule, Zone: d.Runs[id].Zone, Since: d.Runs[id].Done})
	}
	for _, c := range d.Ledger.Calendars {
		all = append(all, core.SeenSchedule{Schedule: c.Schedule, Zone: c.Zone, Since: time.Unix(c.Since, 0).UTC()})
	}
	return all
}

// Uncounted returns the first tick that may have been missed while r's schedule was not being
// tracked, or the zero time if there is none. Call Settle first.
//
// lockrun stops tracking a schedule that appears to be out of use, for example after the key has
// run with a different schedule. Only the request that puts the schedule back into use gets a
// non-zero result, so each gap is reported once.
func (d *Document) Uncounted(r backends.Request, at Moment) time.Time {
	c := d.Ledger.find(r.Schedule, r.Zone)
	own, isTick := schedule.ParseTick(r.RunID)
	if r.Schedule == "" || c == nil || !c.Over || !isTick || !d.Ledger.readable() {
		return time.Time{}
	}

	cron := c.cron()
	putsBack := d.Ledger.current() == nil || cron.OnTime(own, at.Now, r.Waited)
	if !putsBack {
		return time.Time{}
	}

	// A tick that did not run counts as skipped if the key was held at the scheduled time, and as
	// missed if it was free. But if two jobs share a key and are both due at 03:00:00, one may
	// acquire it at 03:00:01 and still block the other. Backdate each lease slightly, so that the
	// blocked job's tick counts as skipped.
	past := d.obstacles(newBookkeeper(d, at).records(), at)
	race := min(time.Minute, cron.After(own).Sub(own)/4)
	for i := range past.leases {
		past.leases[i].from -= int64(race / time.Second)
	}

	from, latest := c.Until, cron.Tick(at.Now.Add(-r.Waited))
	for _, to := range past.changes(from, latest.Unix()-1) {
		tick := cron.After(time.Unix(from, 0)).UTC()
		for tick.Equal(own) || d.Runs[tick.Format(time.RFC3339)].Started() {
			tick = cron.After(tick).UTC()
		}

		if !tick.IsZero() && tick.Unix() <= to && past.entryAt(to) == missed {
			return tick
		}
		from = to
	}

	return time.Time{}
}

// Ended returns, in order, the ticks in `within` that have either succeeded or permanently failed.
// The caller must pass the archived state of those ticks in `ranges`.
func (d *Document) Ended(ranges []TickLines, within []core.Stretch) []time.Time {
	over := func(runState RunState) bool {
		return !runState.Done.IsZero() || (runState.Failed > 0 && runState.Failed == runState.Attempts)
	}

	return slices.DeleteFunc(d.Started(ranges, within), func(tick time.Time) bool {
		if runState, recent := d.Runs[tick.Format(time.RFC3339)]; recent {
			return !over(runState)
		}

		return !slices.ContainsFunc(ranges, func(lines TickLines) bool {
			runState, _ := lines.RunState(tick)
			return over(runState)
		})
	})
}

// Started returns the ticks for which a run was started, in order, limited to the time intervals in
// `within`. The caller must load the tick archives that cover those intervals and pass them as
// `ranges`.
func (d *Document) Started(ranges []TickLines, within []core.Stretch) (ticks []time.Time) {
	add := func(tick time.Time) {
		if slices.ContainsFunc(within, func(s core.Stretch) bool { return s.Has(tick) }) {
			ticks = append(ticks, tick)
		}
	}

	for _, lines := range ranges {
		lines.Retain(func(newest RunState) bool { return !d.Forgot.covers(newest) })
		lines.eachStarted(add)
	}
	for id, runState := range d.Runs {
		if tick, isTick := schedule.ParseTick(id); isTick && runState.Started() {
			add(tick)
		}
	}
	// Check the run records too. A store that only receives copies of records (--record) has no
	// entry in d.Runs for an unsuccessful run.
	for _, line := range d.Log.Recent {
		r := ParseRecord(line)
		if tick, isTick := schedule.ParseTick(r.RunID); isTick && r.Outcome.Started() {
			add(tick)
		}
	}

	slices.SortFunc(ticks, time.Time.Compare)
	return slices.CompactFunc(ticks, time.Time.Equal)
}
