package show

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// History prints finished and refused runs, newest first.
func History(ctx context.Context, b backends.Backend, cfg *config.Config, p *Page) (bool, error) {
	ago, since, err := config.ParseSince(cfg.Since)
	if ago > 0 {
		since, err = b.Now(ctx) // records are dated by the store's clock
	}
	if err != nil {
		return false, err
	}
	q := backends.Query{Since: since.Add(-ago), Limit: cfg.Limit, Outcomes: config.OutcomesOf(cfg.Outcomes...)}
	if len(cfg.Keys) > 0 {
		q.Key = cfg.Keys[0]
	}
	records, err := b.History(ctx, q)
	switch {
	case err != nil:
		return false, err
	case p.asJSON:
		JSONLines(p, records)
	case len(records) == 0: // name the store, since it may be the wrong one
		fmt.Fprintln(p, "no such runs in", b.Name())
	default:
		t := &table{head: []string{"STARTED", "KEY", "OUTCOME", "EXIT", "TOOK", "WAITED", "ATTEMPT", "HOLDER", "TOKEN", "RUN ID", "REASON"},
			shrink: []int{10, 9, 7, 1}, optional: []int{5, 6, 8, 9, 10, 3, 4}, colored: 2}
		for _, r := range records {
			t.row(recordCells(r)...)
		}
		t.print(p)
	}
	return true, nil
}

func recordCells(r backends.Record) []string {
	exit, took, waited := "", "", ""
	if r.ExitCode != nil {
		exit = strconv.Itoa(*r.ExitCode)
	}
	if r.Duration != nil {
		took = ui.Duration(*r.Duration)
	}
	if r.Waited >= time.Millisecond {
		waited = ui.Duration(r.Waited)
	}
	return []string{r.StartedAt.UTC().Format(time.RFC3339), shownKey(r.Key), string(r.Outcome), exit, took, waited, nonZero(r.Attempt),
		r.Holder, nonZero(r.Token), r.RunID, r.Reason}
}
