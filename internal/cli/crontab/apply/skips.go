package apply

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
)

// skip is a moved job's second start in one period, which --apply marks as done instead of refusing
// the move.
type skip struct {
	storeset.SecondStart
	stores  []config.Store
	period  schedule.Period
	refusal objection // applies if the mark cannot be written
}

// planSkip reports whether the start at tick, to which refusal objects, can be skipped. If so, it
// leaves that start to skipSecondStarts.
func (a *application) planSkip(refusal objection, tick time.Time, period schedule.Period) bool {
	i := slices.IndexFunc(a.jobs, func(j certainJob) bool { return j.line == refusal.Line })
	if i < 0 || !a.jobs[i].MayMove || !a.jobs[i].reachesAll {
		return false
	}

	host, _ := os.Hostname() // informational only
	start := storeset.SecondStart{Job: a.jobs[i].InstalledJob, Tick: tick, By: a.inv.Operator(), Host: host, PID: os.Getpid()}
	s := skip{SecondStart: start, stores: a.jobs[i].stores, period: period, refusal: refusal}

	set := a.open(s.stores, true)
	defer set.Close()

	twin, err := set.MaySkip(context.Background(), start)
	if twin == nil || err != nil {
		return false
	}

	a.skips, a.gate.ifForced = append(a.skips, s), append(a.gate.ifForced, refusal)
	return true
}

// skipSecondStarts marks the planned ticks as done. Call it only once nothing else is refused,
// because a mark must belong to a crontab that will be installed.
func (a *application) skipSecondStarts() error {
	for _, s := range a.skips {
		verb := "would skip"
		if !a.inv.Cfg.Print {
			if verb = "skipping"; !a.mark(s) {
				a.gate.add(s.refusal)
				return a.gate.decide()
			}
		}

		a.inv.UI.Announce("%s the start of %q at %s, because the job has already run %s",
			verb, s.Job.Key, s.Tick.Local().Format("2006-01-02 15:04 MST"), periodNames[s.period])
		a.inv.UI.Flush()
	}
	return nil
}

// mark reports whether all of the job's stores now have the tick as done.
func (a *application) mark(s skip) bool {
	set := a.open(s.stores, false)
	defer set.Close()

	twin, err := set.Skip(context.Background(), s.SecondStart)
	if err != nil {
		a.gate.warn("cannot skip the next start of %q: %v", s.Job.Key, err)
	}
	return twin != nil && err == nil
}

func (a *application) open(stores []config.Store, readOnly bool) *storeset.Set {
	cfg := *a.inv.Cfg
	cfg.Backends, cfg.Record, cfg.Fallback, cfg.ReadOnly = stores, nil, nil, readOnly

	return a.inv.Stores(&cfg)
}
