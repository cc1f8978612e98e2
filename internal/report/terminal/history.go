package terminal

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// History prints finished and refused runs, newest first. The table also includes missed ticks and
// operator actions.
func History(ctx context.Context, from survey.Source, cfg *config.Config, p *Page, printer Printer) error {
	q, err := queryOf(ctx, from, cfg)
	if err != nil {
		return err
	}

	t := newHistoryTable(cfg, p)
	for r, err := range recordsOf(ctx, from, cfg, q, newRunFilter(cfg.RunID), printer) {
		switch {
		case err != nil:
			return err
		case p.asJSON:
			JSONLines(p, []backends.Record{r})
		default:
			t.row(t.cells(r)...)
		}
	}

	if len(t.rows) > 0 {
		t.print(p)
	} else if !p.asJSON && cfg.RunID == "" { // name the store, because it may be the wrong one
		fmt.Fprintln(p, "no matching runs in", from.Name())
	}

	return nil
}

func queryOf(ctx context.Context, from survey.Source, cfg *config.Config) (backends.Query, error) {
	q := backends.Query{Prefix: cfg.Prefix, Limit: cfg.Limit, Outcomes: config.OutcomesOf(cfg.Outcomes...)}
	if hidesDone(cfg) {
		q.Outcomes = tableOutcomes
	}
	if len(cfg.Keys) > 0 {
		q.Key = cfg.Keys[0]
	}

	ago, since, err := config.ParseSince(cfg.Since)
	if ago > 0 {
		since, err = from.Now(ctx) // records are timestamped by the store's clock
	}
	q.Since = since.Add(-ago)

	return q, err
}

type historyTable struct {
	table
	timeLayout string
	hidesKey   bool
	page       *Page
}

// newHistoryTable returns an empty table for records. On a narrow terminal it omits the year, and
// also the key if the user specified one.
func newHistoryTable(cfg *config.Config, p *Page) *historyTable {
	t := &historyTable{timeLayout: time.RFC3339, page: p}
	t.table = table{head: []string{"STARTED", leadHeading, "KEY", "OUTCOME", "EXIT", "TOOK", "WAITED", "ATTEMPT", "HOLDER", "TOKEN", "RUN ID", "REASON", "ABOUT"}}
	t.shrink, t.minWidths = t.columns("REASON", "RUN ID", "HOLDER", leadHeading, "KEY"), []int{14, 20, 10, 24, 16}
	t.optional = t.columns("ABOUT", "WAITED", "ATTEMPT", "TOKEN", "RUN ID", "TOOK", "EXIT", "REASON", leadHeading)
	t.colored = t.columns("OUTCOME")

	const narrow = 100
	if p.width > 0 && p.width < narrow {
		t.head[0], t.timeLayout, t.hidesKey = "STARTED (UTC)", "01-02 15:04:05", len(cfg.Keys) > 0
	}
	if t.hidesKey {
		t.optional = append(t.columns("KEY"), t.optional...)
	}

	return t
}

func (t *historyTable) cells(r backends.Record) []string {
	exit, took, waited, reason := "", "", "", t.reasonOf(&r, t.page)
	if r.ExitCode != nil {
		exit = strconv.Itoa(*r.ExitCode)
	}
	if r.Waited >= time.Millisecond {
		waited = ui.Duration(r.Waited)
	}

	switch {
	// The count comes first, so that truncation on a narrow terminal does not remove it.
	case r.Outcome == backends.Missed && r.Ticks > 1:
		reason = fmt.Sprintf("%d ticks, the last at %s", r.Ticks, r.EndedAt.UTC().Format(time.RFC3339))
	case r.Outcome == backends.Missed:
		reason = "1 tick"
	case r.Duration == nil:
	case r.Outcome == backends.WasPaused:
		reason = strings.TrimSpace(reason + " (for " + ui.Duration(*r.Duration) + ")")
	default:
		took = ui.Duration(*r.Duration)
	}

	subject, lead, about := subjectOf(r), "", ""
	if KnownByAbout(r.Key, r.About) { // other keys need no description
		lead, about = t.page.namesOf(r.Key, r.About)
	}
	if t.hidesKey {
		subject, lead = "", ""
	}

	return []string{r.StartedAt.UTC().Format(t.timeLayout), lead, subject, string(r.Outcome), exit, took, waited, nonZero(r.Attempt),
		r.Holder, nonZero(r.Token), r.RunID, reason, about}
}

// subjectOf returns the record's key, or "host NAME" for an operator action on a host. The two
// cannot be confused, because a key that contains a space is quoted.
func subjectOf(r backends.Record) string {
	if holder, ofHost := r.Scope.Host(); ofHost {
		return "host " + holder
	}
	return shownKey(r.Key)
}
