package storeset

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// This file works out which ticks a job with several stores has missed. A range of missed ticks is
// called a gap.
//
// Gaps are read only from the store that expects the job's schedule, or else from the main store.
// Another store may see only this host's runs, and would count the ticks that other hosts ran as
// missed. The other stores are used only to shrink the gaps: if one of them shows that a tick
// started while the main store was unavailable, that tick was not missed.

// fillGaps checks the ticks that e lists as missed against another store, m. If m shows that a tick
// did start, fillGaps removes that tick from the list.
func fillGaps(ctx context.Context, e *core.Entry, m *Member, outer core.Selection) error {
	gaps := slices.DeleteFunc(slices.Clone(e.Ticks), func(s core.Stretch) bool { return s.Fate != core.TickMissed })
	if len(gaps) == 0 {
		return nil
	}

	sel := core.Selection{Keys: []string{e.Key}, Within: gaps, Polling: outer.Polling, Unresolved: outer.Unresolved}
	entries, err := survey.Collect(read(m, func(s core.Surveyor) iter.Seq2[*core.Entry, error] { return s.Survey(ctx, sel) }))
	for _, other := range entries {
		e.Ticks = without(e.Ticks, other.Started)
	}

	return err
}

// without removes the given ticks (scheduled times) from the ranges of missed ticks in `all`,
// splitting a range where necessary. The ticks must be sorted.
func without(all []core.Stretch, ticks []time.Time) (left []core.Stretch) {
	for _, s := range all {
		cron := schedule.Recorded(s.Schedule, s.Zone)
		if s.Fate != core.TickMissed || cron == nil {
			left = append(left, s)
			continue
		}

		keep := func(first, last time.Time) {
			part := s
			part.First, part.Last, part.Ticks = first.UTC(), last.UTC(), cron.Count(first, last)
			if part.Ticks > 0 {
				left = append(left, part)
			}
		}

		first := s.First
		for _, tick := range ticks {
			if s.Has(tick) && cron.Has(tick) {
				keep(first, cron.Before(tick.Add(-time.Second)))
				first = cron.After(tick)
			}
		}
		keep(first, s.Last)
	}

	return left
}

// recordsAndGaps returns the records that match q from all stores, including records for ranges of
// missed ticks.
//
// One store may consider a tick missed although another store saw it run, so missed ticks are
// computed from the merged data of all stores. The query to each individual store excludes missed
// ticks, so that they do not use up part of q.Limit.
func (r Report) recordsAndGaps(ctx context.Context, q backends.Query, sel core.Selection) ([]backends.Record, error) {
	if !q.AsksFor(backends.Missed) {
		return r.allRecords(ctx, q, sel)
	}

	rest := q
	rest.Outcomes = slices.DeleteFunc(slices.Concat(backends.Outcomes, backends.Notes), func(o backends.Outcome) bool {
		return o == backends.Missed || !q.AsksFor(o)
	})

	all, err := r.allRecords(ctx, rest, sel)
	if err != nil {
		return nil, err
	}

	keys := core.Selection{Prefix: q.Prefix}
	if q.Key != "" {
		keys.Keys = []string{q.Key}
	}

	quiet := *r.Set // disable the warnings that allRecords has just issued
	quiet.LeftOut, quiet.Skipped = nil, nil

	for e, err := range (Report{Set: &quiet}).Survey(ctx, keys) {
		switch {
		case err == nil:
			all = append(all, e.Missed()...)
		case !r.AllowPartial || len(all) == 0:
			return nil, err
		}
	}
	slices.SortStableFunc(all, core.NewestFirst)

	return all, nil
}
