package terminal

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
)

// At each tick, all hosts but one are told that it is done. The table hides those rows, unless --outcome asks for them.
// It keeps a repeat: the host that had done a run asked for it again.

// tableOutcomes lacks done.
var tableOutcomes = slices.DeleteFunc(slices.Clone(config.AllOutcomes), func(o backends.Outcome) bool { return o == backends.Done })

func hidesDone(cfg *config.Config) bool { return len(cfg.Outcomes) == 0 && !cfg.JSON }

// doer is a holder with a run id of a key.
type doer struct{ key, runID, holder string }

func doerOf(r *backends.Record) doer { return doer{r.Key, r.RunID, r.Holder} }

// isRepeat reports whether r is the repeat of one of these runs.
func isRepeat(r *backends.Record, runs []backends.Record) bool {
	return r.Outcome == backends.Done && slices.ContainsFunc(runs, func(run backends.Record) bool {
		return run.Outcome == backends.Succeeded && doerOf(&run) == doerOf(r)
	})
}

// recordsOf yields the records of a query from queryOf, newest first.
func recordsOf(ctx context.Context, from survey.Source, cfg *config.Config, q backends.Query) iter.Seq2[backends.Record, error] {
	if !hidesDone(cfg) {
		return from.Records(ctx, q, backends.Selection{Outputs: cfg.JSON})
	}

	return func(yield func(backends.Record, error) bool) {
		all, err := withRepeats(ctx, from, q)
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

// withRepeats returns the records of q, and the repeats of the successes among them.
func withRepeats(ctx context.Context, from survey.Source, q backends.Query) ([]backends.Record, error) {
	all, err := survey.Collect(from.Records(ctx, q, backends.Selection{}))
	if err != nil {
		return nil, err
	}

	var oldest time.Time
	doers := map[doer]bool{}
	for i := range all {
		if r := &all[i]; r.Outcome == backends.Succeeded && r.RunID != "" {
			doers[doerOf(r)], oldest = true, r.EndedAt
		}
	}
	if len(doers) == 0 {
		return all, nil
	}

	done := backends.Query{Key: q.Key, Prefix: q.Prefix, Since: oldest, Outcomes: []backends.Outcome{backends.Done}}
	for r, err := range from.Records(ctx, done, backends.Selection{}) {
		if err != nil {
			return nil, err
		}
		if doers[doerOf(&r)] {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, backends.NewestFirst)

	if q.Limit > 0 {
		all = all[:min(len(all), q.Limit)]
	}
	return all, nil
}
