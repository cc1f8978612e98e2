package show

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/survey"
	"github.com/lockrun/lockrun/internal/ui"
)

// Check prints a line for each job that needs a look, and reports whether none does. With --succeeded-within, those are
// the jobs without a recent success.
func Check(ctx context.Context, from survey.Source, cfg *config.Config, p *Page) (bool, error) {
	sel := backends.Selection{Keys: cfg.Keys, Prefix: cfg.Prefix, Queues: cfg.Within == 0}
	complaint := unhealthy
	if cfg.Within > 0 {
		rule := successWithin(cfg.Within)
		sel.History, complaint = rule.depth, rule.complaint
	}

	fine := true
	for e, err := range from.Survey(ctx, sel) {
		if err != nil {
			return false, err
		}

		if text := complaint(e); text != "" {
			fmt.Fprintln(p, shownKey(e.Key), ui.OneLine(text))
			fine = false
		}
	}

	return fine, nil
}

// unhealthy says why a job needs a look, or returns "".
func unhealthy(e *backends.Entry) string {
	switch v := health.Judge(e); v.Health {
	case health.Failed:
		how := "outcome " + string(v.Last.Outcome)
		if v.Last.Outcome == backends.Failed && v.Last.ExitCode != nil {
			how = fmt.Sprint("exit code ", *v.Last.ExitCode)
		}
		return fmt.Sprintf("has failed: %s on %s, %s", how, v.Last.Holder, ago(v.Last.EndedAt, e.At))
	case health.Late:
		return "is late: it should have started " + ago(v.Since, e.At)
	case health.Slow:
		return fmt.Sprintf("is slow: it usually takes %s, and started %s", ui.Duration(v.Usual), ago(v.Since, e.At))
	}

	return ""
}

func ago(t, now time.Time) string {
	return fmt.Sprintf("%s ago, at %s", ui.Duration(max(now.Sub(t), 0)), t.UTC().Format(time.RFC3339))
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
func (d successWithin) complaint(e *backends.Entry) string {
	if d.met(e) {
		return ""
	}

	parts := []string{"no success is known"}
	if good := e.LastSuccess(); good != nil {
		parts[0] = "last success " + ago(good.EndedAt, e.At)
	}
	parts = append(parts, sinceSuccess(e.Records)...)

	for _, s := range e.States {
		if s.State != backends.Free {
			parts = append(parts, fmt.Sprintf("%s by %s now", s.State, s.Holder))
		}
	}

	return fmt.Sprintf("has not succeeded within %s: %s", ui.Duration(time.Duration(d)), strings.Join(parts, ", "))
}

// sinceSuccess counts the outcomes after the last success, the newest first.
func sinceSuccess(records []backends.Record) (parts []string) {
	var seen []backends.Outcome
	counts := map[backends.Outcome]int{}
	for _, r := range records {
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
