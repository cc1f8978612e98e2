package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
)

// pauseMargin keeps the advised pause in force for a host whose cron starts the job late.
const pauseMargin = 5 * time.Minute

// secondStarts objects to each job that its new schedule would start again in the
// same day, week, month or year, unless that start can be skipped.
func (a *application) secondStarts(changes []crontab.Change) (objections []objection) {
	inv, now := a.inv, time.Now()
	moved := slices.DeleteFunc(slices.Clone(changes), func(c crontab.Change) bool {
		return c.Move == nil || c.Move.SharedPeriod(now, c.Move.To.After(now)) == schedule.NoPeriod
	})

	var keys []string
	for _, c := range moved {
		keys = append(keys, c.Key)
	}

	entries := map[config.Store]map[string]*core.Entry{}
	for _, c := range moved {
		var entry *core.Entry
		if stores := c.Move.Settings.Backends; len(stores) > 0 && !stores[0].IsUndefined() {
			if _, queried := entries[stores[0]]; !queried {
				entries[stores[0]] = invocation.Within(inv.Cfg.BackendTimeout, func(ctx context.Context) map[string]*core.Entry {
					return entriesIn(ctx, inv, stores[0], keys)
				})
			}
			entry = entries[stores[0]][c.Key]
		}

		period := startsAgain(c.Move, entry, now)
		if period == schedule.NoPeriod {
			continue
		}

		refusal := fault(c.Line, describeSecondStart(c, period, entry != nil, now))
		if entry == nil || !a.planSkip(refusal, c.Move.To.After(now), period) {
			objections = append(objections, refusal)
		}
	}
	return objections
}

var periodNames = map[schedule.Period]string{
	schedule.Day: "today", schedule.Week: "this week", schedule.Month: "this month", schedule.Year: "this year",
}

// describeSecondStart returns the problem and its remedy. It advises a pause only for today,
// because a pause of days or months would also block retries, and only if that pause would end
// before the following start.
func describeSecondStart(c crontab.Change, period schedule.Period, hasStore bool, now time.Time) string {
	start := c.Move.To.After(now)
	pauseEnd := c.Move.LatestStart(start).Add(pauseMargin)
	problem := fmt.Sprintf("the new schedule would start %q a second time %s, at ", c.Key, periodNames[period])

	if period != schedule.Day || !c.IsLiteral() || !pauseEnd.Before(c.Move.To.After(start)) {
		problem += start.Local().Format("2006-01-02 15:04 MST")
		if !hasStore {
			problem += ", if the job has run on its old schedule, which its store cannot confirm"
		}
		return problem + "; apply the new schedule after that time"
	}

	problem += start.Local().Format("15:04 MST")
	adviser := terminal.AdviserOfLine(c.Flags)
	if !hasStore {
		problem, adviser = problem+", and its store cannot be queried for a pause", adviser.Unvalidated()
	}

	return problem + "; first skip that start with: " + adviser.Pause(c.Key, pauseEnd.Sub(now).Round(time.Minute))
}

// startsAgain returns the period in which the next tick of the new schedule would be the job's
// second start, or NoPeriod. e is the job's entry, or nil if the store is unavailable.
func startsAgain(m *crontab.Move, e *core.Entry, now time.Time) (period schedule.Period) {
	last, next := m.From.Before(now), m.To.After(now)

	// Assume that the old tick has run if the store cannot show it, or cannot show it yet because
	// the run may still be waiting.
	if e == nil || !m.Recorded || now.Sub(last)-m.Settings.Splay < m.Settings.Wait {
		period = m.SharedPeriod(last, next)
	}
	if e == nil {
		return period
	}

	pause, outlastsAnyPause := health.PauseOf(e), m.Settings.Wait == config.WaitForever
	if pause != nil && !outlastsAnyPause && (pause.ExpiresAt == nil || pause.ExpiresAt.After(m.LatestStart(next))) {
		return schedule.NoPeriod
	}

	// If the job has run on the new schedule, another host has it already, and a refusal would only
	// keep this host on the old one. Runs from before the old schedule do not count, because the
	// job is then being moved back.
	var ranOnNew bool
	for _, r := range health.StartedRuns(e) { // newest first
		tick, isTime := schedule.ParseTime(r.RunID)

		switch {
		case !isTime:
		case m.To.Has(tick):
			ranOnNew = true
		case ranOnNew && m.From.Has(tick):
			return schedule.NoPeriod
		case tick.Before(next):
			period = cmp.Or(period, m.SharedPeriod(tick, next))
		}
	}

	if ranOnNew && !m.Recorded {
		return schedule.NoPeriod
	}
	return period
}
