package web

import (
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// facts returns the input of [terminal.Adviser] for one key of the job.
func (j *Job) facts(key string) terminal.Job {
	records := slices.Concat(j.Runs, j.Skips)
	records = slices.DeleteFunc(records, func(r *backends.Record) bool { return r.Key != key })

	return terminal.Job{Verdict: j.Verdict, Key: key, States: j.states, Records: records, Ticks: j.ticks, Unresolved: j.unresolved}
}

// choices returns the same actions for j as the check command, or nil for a group.
func choices(advise terminal.Adviser, j *Job) []terminal.Choice {
	if j.keys > 0 {
		return nil
	}
	return advise.Choices(j.facts(j.Key))
}

// choicesToResume returns the commands that end the pauses of the page's job, except one that the
// advice for its failure has too.
func choicesToResume(advise terminal.Adviser, p *Page) []terminal.Choice {
	j := p.Job
	switch {
	case j.Misdated: // as in check, the only advice is to correct the clock
		return nil
	case j.keys > 0:
		return advise.ChoicesToResumeScopes(strings.TrimSuffix(j.Key, "*"), p.rules)
	}

	return slices.DeleteFunc(advise.ChoicesToResume(j.Key, j.Pause, p.rules), func(c terminal.Choice) bool {
		return j.PausedItself && j.Health == health.Failed && c.Line == advise.Resume(j.Key)
	})
}

// choicesForRun returns the actions for the page's run. A pause would refuse a rerun, so the
// commands that end it come first.
func choicesForRun(advise terminal.Adviser, p *Page) []terminal.Choice {
	key, pause := p.Run.Key, p.Job.Pause
	if p.Job.keys > 0 {
		pause = p.Job.pauses[key]
	}
	return append(advise.ChoicesToResume(key, pause, p.rules), advise.ChoicesAfter(p.Job.facts(key), p.Run)...)
}

// choicesToResolve returns the ways to resolve r. If r is also the job's failure, they include what
// check advises for that failure.
func choicesToResolve(advise terminal.Adviser, r UnresolvedRun) []terminal.Choice {
	if r.isFailure() && r.job.AdviceIsForFailure() {
		return choices(advise, r.job)
	}
	return advise.ChoicesToResolve(r.job.facts(r.Key), r.Run)
}

// AdviceIsForFailure reports whether the job's choices concern [Job.Failure], and therefore belong
// below the output of that run.
func (j *Job) AdviceIsForFailure() bool { return j.Failure() != nil && j.Overdue == nil }

// Failure returns the run that caused the job's failing state, including its output. It returns nil
// if the job is not failing or is a group.
func (j *Job) Failure() *backends.Record {
	if j.State != stateFailing || j.keys > 0 {
		return nil
	}
	return j.failures()[0]
}
