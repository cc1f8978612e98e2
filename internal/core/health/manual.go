package health

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// A manual run, meaning one without a schedule, can hold the key while a scheduled run requests it.
// Only the record of that refusal shows the lost tick, because the ledger also lists ticks that no
// host requested. Refusals are not part of the key's document, so a report must read them into
// Entry.Records; see WithManualSkips.

// ManualSkip is a tick that was skipped because a manual run held the key.
type ManualSkip struct {
	Refusal backends.Record
	Blocker backends.Record // the manual run; its Outcome is "" while it is running
}

// WithManualSkips extends depth to the refusals that [ManualSkipOf] needs. Most keys need none.
func WithManualSkips(e *core.Entry, depth core.Depth) core.Depth {
	const enough = 50 // the newest scheduled refusal suffices, but others can follow it

	if depth == (core.Depth{}) {
		depth.Limit = enough
	}
	for _, r := range possibleBlockers(e) {
		if depth.Refusals == nil || r.StartedAt.Before(*depth.Refusals) {
			depth.Refusals = &r.StartedAt
		}
	}
	return depth
}

// ManualSkipOf returns the newest tick that a manual run has blocked, or nil if there is none, or if
// that tick or a later one has since run or been marked as done.
func ManualSkipOf(e *core.Entry) *ManualSkip {
	blockers := possibleBlockers(e)
	if len(blockers) == 0 {
		return nil
	}

	runs := StartedRuns(e)
	for _, skip := range e.Records {
		if skip.Outcome != backends.Skipped || tickOf(&skip).IsZero() || isAhead(&skip) || InFuture(skip.EndedAt, e.At) {
			continue
		}

		settles := func(r backends.Record) bool {
			return r.RunID == skip.RunID || (tickOf(&r).After(tickOf(&skip)) && !isAhead(&r))
		}
		i := slices.IndexFunc(runs, func(r backends.Record) bool { return blocks(&r, &skip) })
		isBlocker := func(r backends.Record) bool { return r.Token == runs[i].Token }

		if i >= 0 && slices.ContainsFunc(blockers, isBlocker) && !slices.ContainsFunc(runs, settles) {
			return &ManualSkip{Refusal: skip, Blocker: runs[i]}
		}
	}
	return nil
}

// makesLate reports whether s needs attention. A job that runs every minute or two is given minSlack
// for a later tick to run, so that a short manual run raises no alarm.
func (s *ManualSkip) makesLate(now time.Time) bool {
	tick, cron := tickOf(&s.Refusal), parsed(s.Refusal.Schedule, s.Refusal.Zone)
	frequent := cron != nil && cron.After(tick).Sub(tick) <= minSlack

	return !frequent || now.Sub(cron.After(s.Blocker.StartedAt)) > minSlack
}

// blocks reports whether run began before skip, and is the holder that skip names.
func blocks(run, skip *backends.Record) bool {
	obstacle := reason.Obstacle(skip.Reason)
	isHolder := strings.HasPrefix(obstacle, reason.HeldBy(run.Holder)) && !reason.IsFor(obstacle)

	return isHolder && !IsMark(run) && !run.StartedAt.After(skip.EndedAt)
}

// possibleBlockers returns the manual runs since the last scheduled run that was on time.
//
// A key without a known schedule may be a new job that is being tested by hand. After a few runs it
// is taken for an unscheduled job, which spares reports from reading the refusals of every busy key.
func possibleBlockers(e *core.Entry) (manual []backends.Record) {
	for _, r := range StartedRuns(e) {
		if r.Schedule != "" && !IsMark(&r) && !IsBackfill(&r) {
			break
		}
		if r.Schedule == "" && !IsMark(&r) {
			manual = append(manual, r)
		}
	}

	if len(e.Schedules) == 0 && len(manual) > 1+maxManualRuns {
		return nil
	}
	return manual
}

// StartedRuns returns the job's runs in progress, followed by its recent runs and marks.
func StartedRuns(e *core.Entry) []backends.Record {
	own := runningOf(&core.Entry{States: OwnRuns(e)})
	return append(own, startedOf(e)...)
}

func startedOf(e *core.Entry) []backends.Record {
	return slices.DeleteFunc(slices.Clone(e.Recent), func(r backends.Record) bool { return !r.Outcome.Started() })
}
