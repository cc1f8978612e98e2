package terminal

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/ui"
)

// Follow prints the latest records, oldest first, and then polls for new ones until ctx is
// cancelled or stdout fails. It returns a store error if the initial read fails or the error is
// permanent. After other errors it prints a warning and retries.
func Follow(ctx context.Context, from survey.Source, cfg *config.Config, p *Page, printer Printer) error {
	f := &follower{from: from, run: newRunFilter(cfg.RunID), initial: map[uint64]backends.Outcome{}}
	past, err := f.start(ctx, cfg, printer)
	if err != nil {
		return err
	}

	write := recordPrinter(newHistoryTable(cfg, p), p, past)
	write(past)

	down := outage{printer: printer}
	for delay := cfg.Interval; p.Flush() == nil && retry.Sleep(ctx, delay); {
		began := time.Now()
		records, err := f.poll(ctx)
		write(records)

		if ctx.Err() != nil || backends.IsPermanent(err) {
			return err
		}
		down.note(err)

		delay = cfg.Interval
		if err == nil { // poll less often if polls are slow, to limit the load on a large store
			delay = max(delay, time.Since(began))
		}
	}

	return nil
}

// Printer receives the messages that accompany a report, such as those about an outage.
type Printer interface {
	Warn(format string, a ...any)
	Notice(format string, a ...any)
}

// outage reports the start and the end of each store outage once.
type outage struct {
	printer Printer
	ongoing bool
}

func (o *outage) note(err error) {
	switch {
	case err != nil && !o.ongoing:
		o.printer.Warn("trying again: %v", err)
	case err == nil && o.ongoing:
		o.printer.Notice("the store is available again")
	}

	o.ongoing = err != nil
}

type follower struct {
	from      survey.Source
	query     backends.Query
	run       *runFilter
	feed      survey.Feed
	gaps      survey.Gaps
	initial   map[uint64]backends.Outcome // records printed by start, which the feed may deliver later
	seenAudit map[uint64]bool             // IDs of the audit entries seen by the last poll

	repeats bool // also print repeats (see isRepeat), which the query excludes
}

// start returns the initial records, oldest first. It polls the feed before reading them, so that
// no record written in between is missed.
func (f *follower) start(ctx context.Context, cfg *config.Config, printer Printer) (past []backends.Record, err error) {
	f.query, err = queryOf(ctx, f.from, cfg)
	if err != nil {
		return nil, err
	}

	f.feed.Selection = core.Selection{Keys: cfg.Keys, Prefix: cfg.Prefix, Outputs: cfg.JSON}
	f.feed.First = survey.Lately
	f.repeats = hidesDone(cfg)
	if _, err := f.poll(ctx); err != nil {
		return nil, err
	}
	f.feed.First = survey.Everything

	past, err = survey.Collect(recordsOf(ctx, f.from, cfg, f.query, f.run, printer))
	for _, r := range past {
		f.initial[survey.ID(&r)] = r.Outcome
		f.gaps.MarkReported(r)
	}
	slices.Reverse(past)

	return past, err
}

// poll returns the new records, oldest first. It may return both records and an error.
func (f *follower) poll(ctx context.Context) (records []backends.Record, err error) {
	err = f.feed.Poll(ctx, f.from, func(e *core.Entry, news []survey.News) {
		for _, gap := range f.newGaps(e) {
			if f.query.Matches(gap) {
				records = append(records, gap)
			}
		}
		for _, n := range news {
			wanted := f.query.Matches(*n.Record) || f.repeats && isRepeat(n.Record, e.Recent)
			if wanted && f.initial[survey.ID(n.Record)] != n.Outcome {
				records = append(records, *n.Record)
			}
		}
	})

	if err == nil {
		var acts []backends.Record
		acts, err = f.newAuditEntries(ctx)
		records = append(records, acts...)
	}

	records = f.run.apply(records)
	slices.SortStableFunc(records, core.NewestFirst)
	slices.Reverse(records)

	return records, err
}

// newGaps returns the ranges of missed ticks to print. With --run-id it does not use f.gaps, which
// would withhold the tick until its range has stopped growing.
func (f *follower) newGaps(e *core.Entry) (news []backends.Record) {
	if f.run.id == "" {
		return f.gaps.News(e)
	}

	for _, gap := range f.run.apply(e.Missed()) {
		if id := survey.ID(&gap); f.initial[id] != gap.Outcome {
			f.initial[id], news = gap.Outcome, append(news, gap)
		}
	}
	return news
}

// newAuditEntries returns the operator actions since the last poll. The feed does not deliver them,
// because they are not part of any key's records.
func (f *follower) newAuditEntries(ctx context.Context) (news []backends.Record, _ error) {
	q := f.query
	q.Limit = 0
	q.Outcomes = slices.DeleteFunc(slices.Clone(backends.Acts), func(o backends.Outcome) bool { return !f.query.AsksFor(o) })
	if len(q.Outcomes) == 0 {
		return nil, nil
	}

	acts, err := survey.Collect(f.from.Records(ctx, q, core.Selection{}))
	if err != nil {
		return nil, err
	}

	seen := map[uint64]bool{}
	for _, act := range acts {
		id := survey.ID(&act)
		if !f.seenAudit[id] && f.initial[id] != act.Outcome {
			news = append(news, act)
		}
		seen[id] = true
	}
	f.seenAudit = seen

	return news, nil
}

// recordPrinter prints the table header, and returns a function that prints records below it. The
// columns have minimum widths, so that later records fit.
func recordPrinter(t *historyTable, p *Page, first []backends.Record) func([]backends.Record) {
	if p.asJSON {
		return func(records []backends.Record) { JSONLines(p, records) }
	}

	var blanks []string
	for _, n := range []int{len(time.Time{}.Format(t.timeLayout)), 0, 16, 11, 4, 7, 7, 7, 12, 16, 20, 20, 0} {
		blanks = append(blanks, strings.Repeat(" ", n))
	}

	t.row(blanks...)
	for _, r := range first {
		t.row(t.cells(r)...)
	}

	widths := t.layout(p.width)
	fmt.Fprintln(p, t.line(p, widths, t.head, true))

	return func(records []backends.Record) {
		for _, r := range records {
			cells := oneLineEach(t.cells(r))
			for i, cell := range cells {
				if p.width == 0 { // not a terminal, so widen the column instead of truncating
					widths[i] = max(widths[i], ui.Width(cell))
				}
			}
			fmt.Fprintln(p, t.line(p, widths, cells, false))
		}
	}
}
