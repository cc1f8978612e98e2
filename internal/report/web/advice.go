package web

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/report/show"
)

// Advice is a shell line for an operator.
type Advice struct {
	Caution           string // what to know before the line is run
	Title, Line, Hint string
	Code              string // ends the hint
}

// advise names no store, since the viewer's shell may know it by another name than the server does.
var advise show.Adviser

// howToRun returns how to run a job with this run id, which may be "".
func howToRun(title, key, schedule, runID string, attempts int) *Advice {
	if schedule == "" {
		return &Advice{Title: title, Line: advise.Run(key, runID, attempts),
			Hint: "lockrun stores no command. Put in the job's own, and its other options, like --backend."}
	}

	advice := &Advice{Title: title, Line: advise.Retry(key, runID, attempts), Hint: "Run this on a host that has the job's crontab. It repeats no success."}
	if runID != "" {
		advice.Hint += " Without cron, add this to the job's own command:"
		advice.Code = show.OwnLine(runID, attempts)
	}
	return advice
}

// RunAgain returns how to repeat a run that went wrong, or to make up for a tick. For any other record it returns nil.
func (j *Job) RunAgain(r *backends.Record) *Advice {
	switch {
	case r.Outcome == backends.Missed:
		return howToRun("To make up for "+r.RunID, r.Key, r.Schedule, r.RunID, 0)
	case !r.Outcome.Bad() && r.Outcome != backends.Stopped:
		return nil
	}

	repeat := j.repeatOf(r)
	if repeat.RunningOn != "" {
		return nil
	}

	advice := howToRun("To run it again", r.Key, r.Schedule, r.RunID, repeat.Attempts())
	if caution := repeat.Caution(); caution != "" {
		advice.Caution = upper(caution) + "."
	}
	return advice
}

func (j *Job) repeatOf(r *backends.Record) *show.Repeat {
	repeat := &show.Repeat{Run: r}

	repeat.NoteLeases(slices.DeleteFunc(slices.Clone(j.states), func(s backends.State) bool { return s.Key != r.Key }))
	for _, skip := range j.Skips {
		repeat.NoteRecord(skip)
	}
	return repeat
}

// Advice returns what to do about a job, or nil.
func (j *Job) Advice() *Advice {
	switch {
	case j.keys > 0:
		return nil
	case j.State == "failing":
		return j.RunAgain(j.Last)
	case j.State == "late" && !j.NeverFinishes():
		advice := howToRun("To run it now", j.Key, j.Schedule, "", 0)
		advice.Hint += " If the job is retired, remove it:"
		advice.Code = advise.Forget(j.Key)
		return advice
	case j.State == "slow":
		l := health.Oldest((&backends.Entry{States: j.states}).Running())
		return &Advice{Title: "To end it", Caution: "Take care: " + show.StopRisk(l) + ".", Line: advise.Stop(l),
			Hint: "--timeout would end such a run by itself."}
	}
	return nil
}

// Failure returns the run that makes the job fail, with its output. It returns nil if the job does not fail.
func (j *Job) Failure() *backends.Record {
	if j.State != "failing" || j.keys > 0 {
		return nil
	}
	return j.failures()[0]
}
