package terminal

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

// At each tick, every host but one records the outcome done. The history table hides those records
// unless --outcome selects them. The exception is a repeat: a done record from the same host that
// completed the run id, which means that the host requested it again.

// tableOutcomes lists every outcome except done.
var tableOutcomes = slices.DeleteFunc(slices.Clone(config.AllOutcomes), func(o backends.Outcome) bool { return o == backends.Done })

func hidesDone(cfg *config.Config) bool { return len(cfg.Outcomes) == 0 && !cfg.JSON }

// holderRun identifies one holder's runs of a key and run id.
type holderRun struct{ key, runID, holder string }

func holderRunOf(r *backends.Record) holderRun { return holderRun{r.Key, r.RunID, r.Holder} }

// isRepeat reports whether r is a done record whose holder completed the same run id in runs.
func isRepeat(r *backends.Record, runs []backends.Record) bool {
	return r.Outcome == backends.Done && slices.ContainsFunc(runs, func(run backends.Record) bool {
		return run.Outcome == backends.Succeeded && holderRunOf(&run) == holderRunOf(r)
	})
}

// recordsOf yields the records that match run and q, which must come from queryOf, newest first. It
// adds repeats if done records are hidden.
func recordsOf(ctx context.Context, from survey.Source, cfg *config.Config, q backends.Query, run *runFilter, printer Printer) iter.Seq2[backends.Record, error] {
	read := func() ([]backends.Record, error) { return withRepeats(ctx, from, q) }
	switch {
	case run.id != "":
		read = func() ([]backends.Record, error) { return run.history(ctx, from, cfg, q, printer) }
	case !hidesDone(cfg):
		return from.Records(ctx, q, core.Selection{Outputs: cfg.JSON})
	}

	return func(yield func(backends.Record, error) bool) {
		all, err := read()
		if err != nil {
			yield(backends.Record{}, err)
			return
		}

		for _, r := range all {
			if !yield(r, nil) {
				return
			}
		}
	}
}

// withRepeats returns the records that match q, plus the repeats of the successful runs among them.
func withRepeats(ctx context.Context, from survey.Source, q backends.Query) ([]backends.Record, error) {
	all, err := survey.Collect(from.Records(ctx, q, core.Selection{}))
	if err != nil {
		return nil, err
	}

	var oldest time.Time
	completed := map[holderRun]bool{}
	for i := range all {
		if r := &all[i]; r.Outcome == backends.Succeeded && r.RunID != "" {
			completed[holderRunOf(r)], oldest = true, r.EndedAt
		}
	}
	if len(completed) == 0 {
		return all, nil
	}

	done := backends.Query{Key: q.Key, Prefix: q.Prefix, Since: oldest, Outcomes: []backends.Outcome{backends.Done}}
	for r, err := range from.Records(ctx, done, core.Selection{}) {
		if err != nil {
			return nil, err
		}
		if completed[holderRunOf(&r)] {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, core.NewestFirst)

	if q.Limit > 0 {
		all = all[:min(len(all), q.Limit)]
	}
	return all, nil
}
