package terminal

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/ui"
)

// Checked is what Check has found.
type Checked struct {
	Jobs, Troubled int // a key that has neither run nor let a tick pass is no job

	SilentHosts []string // not looked for with --succeeded-within
}

// Check prints a line for each job that needs a look, and below it the facts and the advice, indented. Unresolved runs follow.
// With --succeeded-within it names the jobs without a recent success, and a script gets only one line for each.
func Check(ctx context.Context, from survey.Source, cfg *config.Config, p *Page) (found Checked, _ error) {
	sel := backends.Selection{Keys: cfg.Keys, Prefix: cfg.Prefix, Queues: true, Outputs: true,
		Roster: roster.Always, History: failureAndHosts}
	complaint := unhealthy
	if cfg.Within > 0 {
		rule := successWithin(cfg.Within)
		sel.Queues, sel.Roster = false, nil
		sel.History, complaint = rule.depth, rule.complaint
	}

	var unresolvedRuns []string

	fleet := roster.Fleet{}
	outputs := &outputQuoter{from: from, advise: AdviserFor(cfg), room: p.terminal}
	for e, err := range from.Survey(ctx, sel, core.SurveyOptions{Unresolved: true}) {
		if err != nil {
			return found, err
		}

		if sel.Roster != nil {
			fleet.AddJob(e.Key, roster.Hosts(e))
		}

		v := health.Judge(e)
		if v.Last != nil || v.Health == health.Late || len(health.OwnRuns(e)) > 0 {
			found.Jobs++
		}

		if cfg.Within == 0 && !cfg.Quiet {
			unresolvedRuns = append(unresolvedRuns, unresolvedReport(ctx, e, v, outputs)...)
		}

		text := complaint(e, v)
		if text == "" {
			continue
		}
		found.Troubled++

		if cfg.Within > 0 && !p.terminal {
			fmt.Fprintln(p, strings.Join(oneLineEach(byKey(e.Key, v.About, text)), "; "))
			continue
		}

		lines := append(heading(e.Key, v.About, text), facts(e, v, outputs.quote(ctx, e, v), outputs.advise)...)
		fmt.Fprintln(p, strings.Join(oneLineEach(lines), "\n"+indent))
	}

	for _, paragraph := range unresolvedRuns {
		fmt.Fprintln(p, paragraph)
	}

	found.SilentHosts = fleet.In(roster.Silent)
	return found, nil
}

// heading names a job, and says what is wrong with it.
func heading(key, about, complaint string) []string {
	if KnownByAbout(key, about) {
		return []string{about + " " + complaint, "key: " + shownKey(key)}
	}
	return byKey(key, about, complaint)
}

func byKey(key, about, complaint string) []string {
	if about == "" {
		return []string{shownKey(key) + " " + complaint}
	}
	return []string{shownKey(key) + " " + complaint, "about: " + about}
}

// KnownByAbout reports whether people know a job by its description, because its key is a hash.
func KnownByAbout(key, about string) bool { return about != "" && config.IsDefaultKey(key) }

// failureAndHosts reads the records that tell which hosts have asked lately. It also reads the runs back to the one that
// has failed, because only Entry.Records have the output. The skips show if that run has no attempt left, or why a job is late.
func failureAndHosts(e *backends.Entry, keys int) backends.Depth {
	depth := roster.Unsummed(e, keys)

	switch v := health.Judge(e); v.Health {
	case health.Failed:
		depth.Runs = backTo(v.Last.EndedAt, depth.Runs)
		depth.Refusals = backTo(v.Last.StartedAt, depth.Refusals)
	case health.Late:
		depth.Refusals = backTo(v.Since.Add(-earlyHost), depth.Refusals)
	}
	return depth
}

// backTo returns a depth that reaches at least to this time.
func backTo(since time.Time, depth *time.Time) *time.Time {
	if depth == nil || depth.After(since) {
		return &since
	}
	return depth
}

// unhealthy says why a job needs a look, or returns "".
func unhealthy(e *backends.Entry, v health.Verdict) string {
	switch {
	case v.Health == health.Failed && EndIsUnknown(v.Last):
		return "has failed: " + howAndWhere(v.Last) + ", started " + ago(v.Last.StartedAt, e.At)
	case v.Health == health.Failed:
		return "has failed: " + howAndWhere(v.Last) + ", " + ago(v.Last.EndedAt, e.At)
	case v.Health == health.Late && v.NeverFinishes():
		return fmt.Sprintf("is late: each of its last %d runs was replaced by a newer run before finishing; the first was replaced %s", v.Replaced, ago(v.Since, e.At))
	case v.Health == health.Late:
		return "is late: it should have started " + ago(v.Since, e.At)
	case v.Health == health.Slow && v.Overdue != nil:
		return fmt.Sprintf("may be dead: %s has missed a heartbeat; the run started %s", v.Overdue.Holder, ago(*v.Overdue.AcquiredAt, e.At))
	case v.Health == health.Slow && v.Usual == 0:
		return "is slow: it has kept running past two scheduled start times; the run started " + ago(v.Since, e.At)
	case v.Health == health.Slow:
		return fmt.Sprintf("is slow: it usually takes %s, but this run started %s", ui.Duration(v.Usual), ago(v.Since, e.At))
	}

	return ""
}

func howAndWhere(r *backends.Record) string {
	if r.Outcome == backends.Failed && r.ExitCode != nil {
		return fmt.Sprintf("exit code %d on %s", *r.ExitCode, r.Holder)
	}
	return fmt.Sprintf("outcome %s on %s", r.Outcome, r.Holder)
}

func ago(t, now time.Time) string {
	return fmt.Sprintf("%s ago, at %s", ui.Duration(max(now.Sub(t), 0)), utc(t))
}

// successWithin wants a success that is no older than this.
type successWithin time.Duration

func (d successWithin) met(e *backends.Entry) bool {
	good := e.LastSuccess()
	return good != nil && e.At.Sub(good.EndedAt) <= time.Duration(d)
}

// depth reads what happened since the last success, if that is too old.
func (d successWithin) depth(e *backends.Entry, _ int) backends.Depth {
	if d.met(e) {
		return backends.Depth{}
	}

	var since time.Time
	if good := e.LastSuccess(); good != nil {
		since = good.EndedAt
	}

	return backends.Depth{Runs: &since, Refusals: &since}
}

// complaint describes when the key last succeeded, how later runs ended, and whether it is held or paused now.
func (d successWithin) complaint(e *backends.Entry, _ health.Verdict) string {
	if d.met(e) {
		return ""
	}

	parts := []string{"no success is recorded"}
	if good := e.LastSuccess(); good != nil {
		parts[0] = "last success " + ago(good.EndedAt, e.At)
	}
	parts = append(parts, sinceSuccess(e.Records)...)

	for _, s := range e.States {
		switch {
		case s.Overdue:
			parts = append(parts, fmt.Sprintf("currently held by %s, which has missed a heartbeat and may be dead", s.Holder))
		case s.State != backends.Free:
			parts = append(parts, fmt.Sprintf("currently %s by %s", s.State, s.Holder))
		}
	}

	return fmt.Sprintf("has not succeeded within %s: %s", ui.Duration(time.Duration(d)), strings.Join(parts, ", "))
}

// sinceSuccess counts the outcomes after the last success, the newest first.
func sinceSuccess(records []backends.Record) (parts []string) {
	var seen []backends.Outcome
	counts := map[backends.Outcome]int{}
	for _, r := range records {
		if health.IsUndoneMark(&r) {
			continue
		}
		if r.Outcome == backends.Succeeded {
			break
		}
		if counts[r.Outcome] == 0 {
			seen = append(seen, r.Outcome)
		}
		counts[r.Outcome]++
	}

	if len(seen) == 0 {
		return []string{"no run has ended since"}
	}
	for _, o := range seen {
		parts = append(parts, fmt.Sprintf("%d %s since", counts[o], o))
	}

	return parts
}
