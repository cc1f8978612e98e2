package commands

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/schedule"
)

// reportSkipped prints the ticks that the pause has skipped.
func reportSkipped(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, keys storeset.Keys, resumed storeset.Resumed,
	report func(format string, a ...any)) {
	const most = 10

	jobs, err := set.SkippedByPause(ctx, keys, resumed)
	if err != nil {
		inv.UI.Warn("cannot list the ticks that the pause skipped: %v", err)
		return
	}

	sortLeastFrequentFirst(jobs)
	for _, job := range jobs[:min(len(jobs), most)] {
		when := "at"
		if job.Ticks > 1 {
			when = "the last at"
		}
		report("the pause skipped %s of %q, %s %s", quantity(job.Ticks, "tick"), job.Key, when, schedule.RunID(job.Last))
	}
	if len(jobs) > most {
		report("the pause skipped ticks of %s", quantity(len(jobs)-most, "more job"))
	}
}

// sortLeastFrequentFirst sorts jobs by their ticks per year, because the interval between two ticks
// can vary widely within one schedule.
func sortLeastFrequentFirst(jobs []storeset.SkippedTicks) {
	perYear := map[*schedule.Schedule]int{}
	for _, job := range jobs {
		if _, counted := perYear[job.Schedule]; !counted {
			from := jobs[0].Last.Truncate(24 * time.Hour)
			perYear[job.Schedule] = job.Schedule.Count(from, from.AddDate(1, 0, 0).Add(-time.Second))
		}
	}

	slices.SortStableFunc(jobs, func(a, b storeset.SkippedTicks) int { return perYear[a.Schedule] - perYear[b.Schedule] })
}
