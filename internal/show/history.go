package show

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/survey"
	"github.com/lockrun/lockrun/internal/ui"
)

// History prints finished and refused runs, newest first.
func History(ctx context.Context, from survey.Source, cfg *config.Config, p *Page) (bool, error) {
	q, err := queryOf(ctx, from, cfg)
	if err != nil {
		return false, err
	}

	t := historyTable()
	for r, err := range from.Records(ctx, q, backends.Selection{Outputs: p.asJSON}) {
		switch {
		case err != nil:
			return false, err
		case p.asJSON:
			JSONLines(p, []backends.Record{r})
		default:
			t.row(recordCells(r)...)
		}
	}

	if len(t.rows) > 0 {
		t.print(p)
	} else if !p.asJSON { // name the store, since it may be the wrong one
		fmt.Fprintln(p, "no such runs in", from.Name())
	}

	return true, nil
}

func queryOf(ctx context.Context, from survey.Source, cfg *config.Config) (backends.Query, error) {
	q := backends.Query{Prefix: cfg.Prefix, Limit: cfg.Limit, Outcomes: config.OutcomesOf(cfg.Outcomes...)}
	if len(cfg.Keys) > 0 {
		q.Key = cfg.Keys[0]
	}

	ago, since, err := config.ParseSince(cfg.Since)
	if ago > 0 {
		since, err = from.Now(ctx) // records are dated by the store's clock
	}
	q.Since = since.Add(-ago)

	return q, err
}

func historyTable() *table {
	return &table{
		head:   []string{"STARTED", "KEY", "OUTCOME", "EXIT", "TOOK", "WAITED", "ATTEMPT", "HOLDER", "TOKEN", "RUN ID", "REASON"},
		shrink: []int{10, 9, 7, 1}, optional: []int{5, 6, 8, 9, 10, 3, 4}, colored: []int{2},
	}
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
