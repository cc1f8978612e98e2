package apply

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
)

// pauseMargin keeps the advised pause in force for a host whose cron starts the job late.
const pauseMargin = 5 * time.Minute

// secondStarts objects to each job that its new schedule would start again in the same day, week,
// month or year, unless that start can be skipped. Call previewMoves first.
func (a *application) secondStarts(changes []crontab.Change) (objections []objection) {
	retimed := slices.DeleteFunc(slices.Clone(changes), func(c crontab.Change) bool {
		r := c.Retiming
		return r == nil || !r.MayRepeat || r.SharedPeriod(a.now, r.To.After(a.now)) == schedule.NoPeriod
	})

	var keys []string
	for _, c := range retimed {
		keys = append(keys, c.Key)
	}

	entries := map[config.Store]map[string]*core.Entry{}
	for _, c := range retimed {
		var entry *core.Entry
		if stores := c.Retiming.Settings.Backends; len(stores) > 0 && !stores[0].IsUndefined() {
			if _, queried := entries[stores[0]]; !queried {
				entries[stores[0]] = a.entriesIn(stores[0], keys)
			}
			entry = entries[stores[0]][c.Key]
		}

		period := startsAgain(c.Retiming, entry, a.now)
		if period == schedule.NoPeriod {
			continue
		}

		refusal := fault(c.Line, describeSecondStart(c, period, entry != nil, a.now))
		if s := a.skips[c.Line]; s != nil {
			s.refusal, a.gate.ifForced = &refusal, append(a.gate.ifForced, refusal)
		} else {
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
	start := c.Retiming.To.After(now)
	pauseEnd := c.Retiming.LatestStart(start).Add(pauseMargin)
	problem := fmt.Sprintf("the new schedule would start %q a second time %s, at ", c.Key, periodNames[period])

	if period != schedule.Day || !c.IsLiteral() || !pauseEnd.Before(c.Retiming.To.After(start)) {
		problem += start.Local().Format(localTime + " MST")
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
func startsAgain(change *crontab.Retiming, e *core.Entry, now time.Time) (period schedule.Period) {
	last, next := change.From.Before(now), change.To.After(now)

	// Assume that the old tick has run if the store cannot show it, or cannot show it yet because
	// the run may still be waiting.
	if e == nil || !change.Recorded || now.Sub(last)-change.Settings.Splay < change.Settings.Wait {
		period = change.SharedPeriod(last, next)
	}
	if e == nil {
		return period
	}

	// A pause of many keys without an end is usually a deployment's, which will soon resume them.
	skipsNext := func(p core.PauseRule) bool {
		return p.Until.After(change.LatestStart(next)) || (p.Until.IsZero() && p.Scope == "")
	}
	if change.Settings.Wait != config.WaitForever && slices.ContainsFunc(e.Pauses, skipsNext) {
		return schedule.NoPeriod
	}

	// If the job has run on the new schedule, another host has it already, and a refusal would only
	// keep this host on the old one. Runs from before the old schedule do not count, because the
	// job is then being moved back. Nor does a mark, unless it prevents the next start.
	var ranOnNew bool
	for _, r := range health.StartedRuns(e) { // newest first
		tick, isTime := schedule.ParseTime(r.RunID)

		switch {
		case !isTime:
		case change.To.Has(tick):
			ranOnNew = ranOnNew || !health.IsMark(&r) || tick.Equal(next)
		case ranOnNew && change.From.Has(tick):
			return schedule.NoPeriod
		case tick.Before(next):
			period = cmp.Or(period, change.SharedPeriod(tick, next))
		}
	}

	if ranOnNew && !change.Recorded {
		return schedule.NoPeriod
	}
	return period
}
