package show

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// Check reports whether every key has succeeded recently, and prints a line for each one that has not.
func Check(ctx context.Context, b backends.Backend, cfg *config.Config, p *Page) (bool, error) {
	now, err := b.Now(ctx)
	if err != nil {
		return false, err
	}
	all := true
	for _, key := range cfg.Keys {
		successes, err := b.History(ctx, backends.Query{Key: key, Since: now.Add(-cfg.Within), Limit: 1, Outcomes: []backends.Outcome{backends.Succeeded}})
		if err != nil {
			return false, err
		}
		if len(successes) > 0 {
			continue
		}
		why, err := whyNot(ctx, b, key, now)
		if err != nil {
			return false, err
		}
		all = false
		fmt.Fprintf(p, "%s has not succeeded within %s: %s\n", shownKey(key), ui.Duration(cfg.Within), why)
	}
	return all, nil
}

// whyNot describes when the key last succeeded, how later runs ended, and whether it is held or paused now.
func whyNot(ctx context.Context, b backends.Backend, key string, now time.Time) (string, error) {
	runs, err := b.History(ctx, backends.Query{Key: key})
	if err != nil {
		return "", err
	}
	states, err := b.Status(ctx, key)
	if err != nil {
		return "", err
	}
	parts := []string{"no success is known"}
	counts := map[backends.Outcome]int{}
	var seen []backends.Outcome
	for _, r := range runs { // newest first
		if r.Outcome == backends.Succeeded {
			parts[0] = fmt.Sprintf("last success %s ago, at %s", ui.Duration(max(now.Sub(r.EndedAt), 0)), r.EndedAt.UTC().Format(time.RFC3339))
			break
		}
		if counts[r.Outcome]++; counts[r.Outcome] == 1 {
			seen = append(seen, r.Outcome)
		}
	}
	for _, o := range seen {
		parts = append(parts, fmt.Sprintf("%d %s since", counts[o], o))
	}
	if len(counts) == 0 {
		parts = append(parts, "no run has ended since")
	}
	for _, s := range states {
		if s.State != backends.Free {
			parts = append(parts, fmt.Sprintf("%s by %s now", s.State, ui.OneLine(s.Holder)))
		}
	}
	return strings.Join(parts, ", "), nil
}
