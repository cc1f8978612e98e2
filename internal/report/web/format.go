package web

import (
	"cmp"
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

func upper(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// lastHeartbeat describes the last heartbeat of a run whose end is unknown, or returns "".
func lastHeartbeat(r *backends.Record, now time.Time) string {
	if at := terminal.LastHeartbeat(r); !at.IsZero() {
		return "last heartbeat " + moment(at, now)
	}
	return ""
}

// describeOverdue describes a lease whose holder has missed a heartbeat.
func describeOverdue(l *backends.State, now time.Time) string {
	return fmt.Sprintf("the run started %s and has sent no heartbeat for %s. Its lease expires %s",
		moment(*l.AcquiredAt, now), span(now.Sub(*l.RenewedAt)), moment(*l.ExpiresAt, now))
}

// describePause returns the author, times and reason of a pause, as a phrase that follows "paused".
func describePause(p core.PauseRule, now time.Time) string {
	text := "by " + p.By
	if !p.Until.IsZero() {
		text += " until " + clock(p.Until, now) + ","
	}
	return text + " " + sinceAndWhy(p.Since, p.Reason, now)
}

// whenAndWhere describes a record's start time, holder and duration, as the start of a sentence.
func whenAndWhere(r *backends.Record, now time.Time) string {
	text := moment(r.StartedAt, now)

	switch {
	case r.Holder == "":
	case r.Outcome.Note(), health.IsMark(r):
		text += " by " + r.Holder
	default:
		text += " on " + r.Holder
	}

	switch {
	case terminal.HasDuration(r):
		text += ", after " + span(took(r))
	case terminal.EndIsUnknown(r):
		text = strings.TrimSuffix("started "+text+", "+lastHeartbeat(r, now), ", ")
	}
	return upper(text)
}

// unbreakable matches a tick, and as much of an option's name as fits on the narrowest screen.
var unbreakable = regexp.MustCompile(`\B-[a-z-]{1,25}|\d{4}-\d\d-\d\dT[\d:]{8}Z`)

// unbroken returns text as HTML in which no line breaks at a hyphen of an option or a tick.
func unbroken(text string) template.HTML {
	return template.HTML(unbreakable.ReplaceAllString(template.HTMLEscapeString(text), `<span class="unbroken">$0</span>`))
}

// runSummary returns the "Output or reason" cell of a run.
func runSummary(r *backends.Record) string {
	text := cmp.Or(summaryOf(r.Output), terminal.Reason(r))
	if text == "" && health.AskedToEnd(r) {
		return upper(outcomePhrase(r))
	}
	return text
}

// outcomePhrase returns the outcome as a phrase that follows the job's name.
func outcomePhrase(r *backends.Record) string {
	switch {
	case health.HadDuplicate(r):
		return "had a duplicate"
	case health.AskedToEnd(r):
		return "was terminated by " + r.Signal
	case health.IsUndoneMark(r):
		return "was marked as done (later undone)"
	case health.IsMark(r):
		return "was marked as done"
	case r.Outcome == backends.Missed:
		return "missed " + plural(r.Ticks, "tick")
	case r.Outcome == backends.Failed && r.ExitCode != nil:
		return fmt.Sprintf("failed with exit code %d", *r.ExitCode)
	}
	return r.Outcome.Traits().Phrase
}

// explain describes the outcome, and what lockrun did about it.
func explain(r *backends.Record) string {
	switch {
	case health.HadDuplicate(r):
		return "This run " + r.Outcome.Traits().Phrase + ". The store had lost its lease or had not received its result, so another run was granted the lock."
	case health.AskedToEnd(r):
		return "lockrun received a signal, for example during a shutdown or handover, and forwarded it to the job. The lease was released."
	case health.IsMark(r):
		return explainMark(r)
	case r.Outcome == backends.Forgotten && r.RunID != "":
		return "An operator removed only the record that this run id had succeeded. The job's history and its other run ids were kept."
	case r.Outcome == backends.Unlocked && terminal.EndIsUnknown(r):
		return "An operator forcibly released the lease. Its holder has not reported since, so the job's progress is unknown."
	}

	return r.Outcome.Traits().Explanation
}

func explainMark(r *backends.Record) string {
	text := "An operator marked this run id as succeeded with lockrun done"
	if reason.IsMarkedByMove(r.Reason) {
		text = "The job had moved and had already run on its other schedule. lockrun marked this tick as done"
	}

	if health.IsUndoneMark(r) {
		return text + ", but the mark was later removed with lockrun forget."
	}
	return text + ", so no host starts it while the mark exists."
}

// Habit describes how often the job runs and how long it takes.
func (j *Job) Habit() string {
	var s []string
	if j.Every > 0 && j.Schedule == "" {
		s = append(s, "runs "+frequency(j.Every))
	}
	if j.Usual > 0 && j.State != stateSlow {
		s = append(s, "takes "+span(j.Usual))
	}
	if len(s) == 0 {
		return ""
	}
	return "Usually " + strings.Join(s, " and ") + "."
}

// Remarks returns the warnings that apply even to a healthy job: unresolved runs, frequent failures
// and missed ticks.
func (j *Job) Remarks(w Window) (all []string) {
	if remark := j.UnresolvedRemark(w.Now); remark != "" {
		all = append(all, remark)
	}
	return append(all, j.Lapses(w)...)
}

// Lapses returns the remarks about frequent failures and missed ticks.
func (j *Job) Lapses(w Window) (all []string) {
	if j.Unreliable() && j.State != stateFailing {
		all = append(all, fmt.Sprintf("%d of its last %d runs did not succeed", j.Bad, j.Of))
	}

	if gaps := j.missed(w.From); len(gaps) > 0 {
		ticks := 0
		for _, gap := range gaps {
			ticks += gap.Ticks
		}

		when := moment(slices.MinFunc(gaps, newestFirst).EndedAt, w.Now)
		if ticks > 1 {
			all = append(all, fmt.Sprintf("Missed %d ticks, the last %s", ticks, when))
		} else if !j.causesLateState(gaps[0]) {
			all = append(all, "Missed a tick "+when)
		}
	}

	return all
}

func frequency(d time.Duration) string {
	switch {
	case d == 0:
		return ""
	case d > 23*time.Hour && d < 25*time.Hour:
		return "daily"
	case d == time.Hour:
		return "hourly"
	}
	return "every " + span(d)
}

// span formats a duration with one or two units.
func span(d time.Duration) string {
	h, m := int(d.Hours()), int(d.Minutes())%60
	switch {
	case d <= 0:
		return "0 s"
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 10*time.Second:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", d.Seconds()), ".0") + " s"
	case d < 100*time.Second:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case h < 10 && m > 0:
		return fmt.Sprintf("%d h %d min", h, m)
	case h < 24:
		return fmt.Sprintf("%d h", h)
	case h < 48:
		return "1 day"
	}
	return fmt.Sprintf("%d days", h/24)
}

// clock formats t in the zone of now, with only as much of the date as needed.
func clock(t, now time.Time) string {
	t = t.In(now.Location())
	day := func(t time.Time) time.Time { return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC) }
	switch days := int(day(now).Sub(day(t)).Hours() / 24); {
	case days == 0:
		return t.Format("15:04")
	case days == 1:
		return "yesterday " + t.Format("15:04")
	case days == -1:
		return "tomorrow " + t.Format("15:04")
	case days > 0 && days < 7:
		return t.Format("Monday 15:04")
	case t.After(now.AddDate(0, 10, 0)): // without its year, the date would read as a recent one
		return t.Format("2 Jan 2006 15:04")
	}
	return t.Format("2 Jan 15:04")
}

// moment is clock with prepositions, for use in a sentence.
func moment(t, now time.Time) string {
	s := clock(t, now)
	i := strings.LastIndexByte(s, ' ') + 1
	if i > 0 && s[:i] != "yesterday " && s[:i] != "tomorrow " {
		return "on " + s[:i] + "at " + s[i:]
	}
	return s[:i] + "at " + s[i:]
}
