package web

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// facts returns the input of [terminal.Adviser] for one key of the job.
func (j *Job) facts(key string) terminal.Job {
	records := slices.Concat(j.Runs, j.Skips)
	records = slices.DeleteFunc(records, func(r *backends.Record) bool { return r.Key != key })

	verdict := j.Verdict
	if j.keys > 0 { // a group has the verdict of its worst member
		verdict = cmp.Or(j.unhealthyMember(key), &Job{}).Verdict
	}
	if last := verdict.Last; last != nil && !slices.ContainsFunc(records, isSameRun(last)) { // the cache has dropped it
		records = append(records, last)
	}
	return terminal.Job{Verdict: verdict, Key: key, States: j.states, Records: records, Ticks: j.ticks, Unresolved: j.unresolved}
}

// choices returns the same actions for j as the check command, or nil for a group. It omits the
// command that ends an automatic pause, which [choicesToResume] lists with the other pauses.
func choices(advise terminal.Adviser, j *Job) []terminal.Choice {
	if j.keys > 0 {
		return nil
	}

	facts := j.facts(j.Key)
	facts.PausedItself = j.PausedItself && j.Misdated
	return advise.Choices(facts)
}

// choicesToResume returns the commands that end the pauses of the page's key. For a group's page,
// these are the pauses that cover all of its keys.
func choicesToResume(advise terminal.Adviser, p *Page) []terminal.Choice {
	j := p.Job
	key, pauses := j.Key, j.inForce[j.Key]

	switch {
	case p.Run != nil:
		key, pauses = p.Run.Key, j.inForce[p.Run.Key]
	case j.Misdated: // as in check, the only advice is to correct the clock
		return nil
	case j.keys > 0:
		isNarrower := func(r core.PauseRule) bool { return !r.Scope.Covers(strings.TrimSuffix(j.Key, "*")) }
		pauses = slices.DeleteFunc(slices.Clone(j.inForce[j.worstKey]), isNarrower)
	}

	return resumeKey(advise, p, key, pauses)
}

func resumeKey(advise terminal.Adviser, p *Page, key string, pauses []core.PauseRule) []terminal.Choice {
	return advise.ChoicesToResume(key, pauses, func(r core.PauseRule) string { return describePause(r, p.At) })
}

// pageChoices returns the actions on the page of a job or a run. A pause would refuse a rerun, so
// the commands that end pauses come first.
func pageChoices(advise terminal.Adviser, p *Page) []terminal.Choice {
	switch {
	case p.Run != nil:
		return append(choicesToResume(advise, p), advise.ChoicesAfter(p.Job.facts(p.Run.Key), p.Run)...)
	case len(p.Unresolved) > 0: // the page lists the pauses earlier, above the reruns of these runs
		return choices(advise, p.Job)
	}
	return append(choicesToResume(advise, p), choices(advise, p.Job)...)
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
