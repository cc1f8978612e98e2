package terminal

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/record/unresolved"
	"github.com/lockrun/lockrun/internal/schedule"
)

// This file decides what an operator can do about a job. check and the page both show that, so they offer the same.

// Choice is one thing that an operator can do.
type Choice struct {
	Caution string // what to know first; may be ""
	Title   string // when or why to do it, in lower case
	Where   string // completes the title; may be ""
	Line    string // "" if it is not done with lockrun, or could not be pasted safely

	OwnLine string // instead of Line, a job without a crontab can add these options to its own
}

// noSafeLine stands in for the line of a [Choice] that cannot be printed.
const noSafeLine = "the command cannot be shown because the key or run id contains an unprintable character"

// The titles of the two choices after an interruption.
const (
	ifSafeToRepeat = "if it is safe to rerun the job from the beginning"
	ifWorkIsDone   = "if the run completed its work, mark it as succeeded"
)

// choose returns a choice that is done with a line.
func choose(title, where, line string) Choice {
	if line == "" {
		return Choice{Title: title + " (" + noSafeLine + ")"}
	}
	return Choice{Title: title, Where: where, Line: line}
}

// Job is what the choices depend on.
type Job struct {
	health.Verdict

	Key     string
	States  []backends.State
	Records []*backends.Record // runs and refusals, as far as they were read; the newest of each first
	Ticks   []backends.Stretch

	Unresolved []unresolved.Run
}

// Choices returns what can be done about a job that needs a look. For a holder that may be dead, that is all.
func (a Adviser) Choices(j Job) (all []Choice) {
	switch {
	case j.Overdue != nil && !j.Health.Good():
		return []Choice{a.forDeadHolder(*j.Overdue)}

	case j.Health == health.Failed:
		if j.PausedItself {
			all = append(all, choose("--pause-after has paused the job; to resume it", "", a.Resume(j.Key)))
		}
		return append(all, a.ChoicesAfter(j, j.Last)...)

	case j.Health == health.Slow:
		l := health.Oldest(health.OwnRuns(&backends.Entry{States: j.States}))
		return []Choice{a.forSlowHolder(l)}

	case j.Health == health.Late && j.NeverFinishes():
		return []Choice{{Title: "schedule the job less often, or remove --replace"}}

	case j.Health == health.Late:
		all = append(all, a.toRun("to run it now", j, j.Schedule, "", 0))
		mayBeRetired := BusySkip(j) == nil
		if mayBeRetired && len(j.Unresolved) == 0 { // forget would erase the unresolved runs and their attempts
			all = append(all, choose("if the job is retired or its key has changed", "", a.Forget(j.Key)))
		}
	}

	return all
}

// ChoicesAfter returns what can be done about a run that went wrong, or a tick that was missed.
func (a Adviser) ChoicesAfter(j Job, run *backends.Record) []Choice {
	if run.Outcome == backends.Missed {
		return []Choice{a.toRun("to run the missed tick "+run.RunID, j, run.Schedule, run.RunID, 0)}
	}

	repeat := RepeatOf(j, run)
	if repeat.RunningOn != "" || repeat.Done || (!run.Outcome.Bad() && run.Outcome != backends.Stopped) {
		return nil
	}

	caution := repeat.Caution()
	if caution == "" {
		return []Choice{a.toRun("to run it again", j, run.Schedule, run.RunID, 0)}
	}

	again := a.toRun(ifSafeToRepeat, j, run.Schedule, run.RunID, repeat.Attempts())
	again.Caution = caution
	if run.RunID == "" { // there is nothing to mark
		return []Choice{again}
	}
	return []Choice{again, choose(ifWorkIsDone, "", a.MarkDone(j.Key, run.RunID))}
}

// toRun returns how to start a job. Only a command has a line that lockrun could run.
func (a Adviser) toRun(title string, j Job, schedule, runID string, attempts int) Choice {
	switch {
	case isFunction(j) && runID != "":
		return Choice{Title: title + ", start the job from its Go program with the run id " + shownKey(runID)}
	case isFunction(j):
		return Choice{Title: title + ", start the job from its Go program"}
	case schedule == "":
		return choose(title, "with the job's command and options", a.Run(j.Key, runID, attempts))
	}

	retry := choose(title, "on a host that has its crontab", a.Retry(j.Key, runID, attempts))
	if runID != "" && retry.Line != "" {
		retry.OwnLine = OwnLine(runID, attempts)
	}
	return retry
}

// isFunction reports whether the job is a function of a Go program. Its last run that has ended by itself shows that, since a
// function has no exit code.
func isFunction(j Job) bool {
	i := slices.IndexFunc(j.Records, func(r *backends.Record) bool {
		return (r.Outcome == backends.Succeeded || r.Outcome == backends.Failed) && !health.IsMark(r)
	})
	return i >= 0 && j.Records[i].Tries > 0 && j.Records[i].ExitCode == nil
}

// BusySkip returns the run that found a key busy at the latest tick of a late job, or nil.
func BusySkip(j Job) *backends.Record {
	since := j.Since
	for _, s := range j.Ticks {
		since = schedule.Latest(since, s.Last)
	}

	for _, r := range j.Records {
		obstacle := reason.Obstacle(r.Reason)
		wasBusy := r.Outcome == backends.Skipped && (reason.IsNeeds(obstacle) || reason.IsHeld(obstacle))
		if wasBusy && r.EndedAt.After(since.Add(-earlyHost)) {
			return r
		}
	}
	return nil
}

// earlyHost is how long before a tick, by the store's clock, a host may ask for it.
const earlyHost = 5 * time.Second
