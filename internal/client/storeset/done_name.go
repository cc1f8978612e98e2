package storeset

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A mark stops only a run with the very same id. So what an operator has typed must become the name that the job's runs use.
// If it cannot, a mark would make the job look healthy, and leave the run that was meant undone.

// runName is how the runs of a job name one piece of work.
type runName struct {
	id             string
	schedule, zone string    // "" unless it is a tick
	tick           time.Time // zero unless it is one
}

// nameRun finds the name for a run id. entries are what the stores know of the key, the main store first.
func (s *Set) nameRun(ctx context.Context, entries []*backends.Entry, id string) (runName, error) {
	at, err := time.Parse(time.RFC3339, strings.Replace(strings.ToUpper(id), " ", "T", 1)) // RFC 3339 allows both
	isTime := err == nil

	known := namesIn(entries)
	if i := slices.IndexFunc(known, func(n runName) bool { return n.id == id }); i >= 0 {
		known[i].tick = at
		return known[i], nil
	}

	for _, n := range known {
		if cron := schedule.Recorded(n.schedule, n.zone); isTime && cron != nil && cron.Has(at) {
			return runName{id: at.UTC().Format(time.RFC3339), schedule: n.schedule, zone: n.zone, tick: at}, nil
		}
	}

	for _, e := range entries {
		v := health.Judge(e)
		if cron := schedule.Recorded(v.Schedule, v.Zone); cron != nil {
			return s.nameInHistory(ctx, e.Key, id, noSuchTick(e, v, cron, id, at))
		}
	}
	return runName{id: id}, nil
}

// namesIn returns the names of the leases and the last runs, and then the schedules that the key has had.
func namesIn(entries []*backends.Entry) (all []runName) {
	for _, e := range entries {
		for _, s := range e.States {
			all = append(all, runName{id: s.RunID, schedule: s.Schedule, zone: s.Zone})
		}
		for _, r := range e.Recent {
			all = append(all, runName{id: r.RunID, schedule: r.Schedule, zone: r.Zone})
		}
		for _, s := range slices.Backward(e.Schedules) {
			all = append(all, runName{schedule: s.Schedule, zone: s.Zone})
		}
	}
	return all
}

// nameInHistory looks for an older run with an id that is no tick of today's schedule. Without one, it returns refusal.
func (s *Set) nameInHistory(ctx context.Context, key, id string, refusal error) (runName, error) {
	main := Report{Set: New(s.Main())}

	for r, err := range main.Records(ctx, backends.Query{Key: key, Outcomes: backends.Runs}, backends.Selection{}) {
		if err != nil || r.RunID == id {
			return runName{id: id, schedule: r.Schedule, zone: r.Zone}, err
		}
	}
	return runName{}, refusal
}

// noSuchTick names the ticks that may have been meant. at is zero if the id is no time.
func noSuchTick(e *backends.Entry, v health.Verdict, cron *schedule.Schedule, id string, at time.Time) error {
	name := func(tick time.Time) string { return tick.UTC().Format(time.RFC3339) }

	remedy := "give the time of one, like the latest: " + name(cron.Before(e.At))
	if !at.IsZero() {
		remedy = fmt.Sprintf("the nearest are %s and %s", name(cron.Before(at)), name(cron.After(at)))
	}

	return &backends.UsageError{What: fmt.Sprintf("the run id %q", id),
		Why: fmt.Sprintf("%q runs by the schedule %q, read in %s, which has no such tick", e.Key, v.Schedule, cron.Zone()), Remedy: remedy}
}
