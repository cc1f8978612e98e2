package web

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
)

// tally counts the jobs of a view by health. A key whose health is unknown is counted only if it is
// paused or scheduled.
type tally struct {
	trouble, fine, running int
	expected               int // scheduled jobs that have not run yet
	paused                 []*Job
	pausedMembers          int // the paused keys of groups that are not in paused
}

func tallyOf(jobs []*Job) (t tally) {
	for _, j := range jobs {
		if j.keys > 0 && (j.Trouble() || j.Pause == nil) {
			t.pausedMembers += len(j.inForce)
		}

		switch {
		case j.Trouble():
			t.trouble++
		case j.Pause != nil:
			t.paused = append(t.paused, j)
			t.expected += min(j.expected, 1) // a group that is only partly paused
		case j.Health == health.Unknown && (j.Schedule != "" || j.expected > 0) && j.Last == nil && j.State == stateRest:
			t.expected++
		case j.Health == health.Unknown: // may be only an additional key of other jobs
		case j.State == stateRunning:
			t.fine++
			t.running++
		default:
			t.fine++
		}
	}

	return t
}

// headline sets the overview's heading, subheading and tone from the health of all jobs and hosts.
func (p *Page) headline() {
	t, unresolved := tallyOf(p.Jobs), p.countUnresolved()

	switch {
	case p.Stale():
		p.Head = p.StaleHead()
		return
	case p.At.IsZero():
		p.Head, p.Sub = "Reading the store", "The initial load can take a moment if there are many runs."
		return
	case t.trouble > 0:
		p.Tone, p.Head, p.Sub = p.Jobs[0].State.tone(), subject(t.trouble, p.Jobs[0], "needs", "need")+" attention", t.others()
	case unresolved > 0:
		p.Tone, p.Head, p.Sub = toneLate, counted(unresolved, "run")+" unresolved", p.lastTrouble()
	case t.fine == 0 && len(t.paused) == 0:
		p.Head = "No runs yet"
	case t.fine == 0 && t.expected > 0:
		p.Tone, p.Head = toneLate, counted(len(t.paused), "job")+" paused"
	case t.fine == 0:
		p.Tone, p.Head = toneLate, allOf(len(t.paused), t.paused[0])+" paused"
	case len(t.paused) > 0 || t.pausedMembers > 0:
		p.Head = counted(t.fine, "job") + " healthy"
	case t.expected > 0:
		p.Tone, p.Head, p.Sub = toneCalm, counted(t.fine, "job")+" healthy", p.lastTrouble()
	default:
		i := slices.IndexFunc(p.Jobs, func(j *Job) bool { return j.Health != health.Unknown })
		p.Tone, p.Head, p.Sub = toneCalm, allOf(t.fine, p.Jobs[i])+" healthy", p.lastTrouble()
	}

	if len(t.paused) > 0 && t.trouble+t.fine+unresolved > 0 {
		p.Head += ", " + counted(len(t.paused), "job") + " paused"
	}
	if t.pausedMembers > 0 {
		p.Head += ", " + counted(t.pausedMembers, "group member") + " paused"
	}
	if len(t.paused) > 0 && t.trouble == 0 {
		p.Sub = p.oldestPause(t.paused)
	}

	if t.expected > 0 {
		p.Sub += " " + agreeing(t.expected, "job has", "jobs have") + " not run yet."
	}

	if unresolved > 0 && t.trouble > 0 {
		p.Head += ", " + counted(unresolved, "run") + " unresolved"
	}

	if silent := p.fleet.In(roster.Silent); len(silent) > 0 {
		p.Head += ", " + counted(len(silent), "host") + " silent"
		if t.trouble == 0 {
			p.Tone = toneLate
		}
	}
	p.Sub = strings.TrimSpace(p.Sub + describeAbsentHosts(p.fleet))
}

// StaleHead returns the headline that replaces all others while the data is stale.
func (*Page) StaleHead() string { return "Job health is unknown" }

// Clauses splits the headline at its commas, which are the preferred line breaks.
func (p *Page) Clauses() []string { return strings.SplitAfter(p.Head, ", ") }

// subject returns the subject and verb of a sentence about n jobs. It refers to a single job by
// name, unless the name is long.
func subject(n int, first *Job, singular, plural string) string {
	switch {
	case n > 1:
		return fmt.Sprintf("%d jobs %s", n, plural)
	case len(first.Name()) < 40:
		return first.Name() + " " + singular
	}
	return "1 job " + singular
}

// allOf returns "All N jobs are", or the singular form from subject if n is 1.
func allOf(n int, first *Job) string {
	if n > 1 {
		return "All " + subject(n, first, "is", "are")
	}
	return subject(n, first, "is", "are")
}

// counted returns "1 NOUN is" or "N NOUNs are".
func counted(n int, noun string) string { return agreeing(n, noun+" is", noun+"s are") }

// agreeing returns n, followed by the words that agree with it.
func agreeing(n int, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return fmt.Sprint(n, " ", plural)
}

// others summarizes the healthy jobs, for use below a headline about unhealthy ones.
func (t tally) others() string {
	text := fmt.Sprintf("The other %d jobs are healthy", t.fine)
	switch {
	case t.fine == 0:
		return ""
	case t.expected > 0:
		text = counted(t.fine, "job") + " healthy"
	case t.fine == 1:
		text = "The other job is healthy"
	}

	if t.running > 0 {
		text += fmt.Sprintf(", %d running", t.running)
	}
	return text + "."
}

func (p *Page) oldestPause(paused []*Job) string {
	pause := slices.MinFunc(paused, func(a, b *Job) int { return a.Pause.AcquiredAt.Compare(*b.Pause.AcquiredAt) }).Pause

	which := "The oldest pause"
	if len(paused) == 1 {
		which = "The pause"
	}

	text := fmt.Sprintf("%s was set %s ago by %s: %s", which, span(p.At.Sub(*pause.AcquiredAt)), pause.Holder, pause.Reason)
	return strings.TrimRight(text, ":. ") + "."
}

func (p *Page) lastTrouble() string {
	var trouble []*backends.Record
	for _, j := range p.Jobs {
		if i := slices.IndexFunc(j.Runs, red); i >= 0 {
			trouble = append(trouble, j.Runs[i])
		}
		trouble = append(trouble, j.missed(p.W.From)...)
	}
	if trouble == nil {
		return ""
	}

	last := slices.MinFunc(trouble, newestFirst)
	return fmt.Sprintf("Most recent problem: %s %s %s.", nameOf(last), outcomePhrase(last), moment(last.StartedAt, p.At))
}
