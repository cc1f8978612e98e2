package storeset

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// `lockrun done` marks a run id as succeeded. Run ids are compared as exact strings, so this file
// converts the id that the operator typed to the form that the job uses. An id that cannot be
// converted is rejected: a success recorded under the wrong id would make the job look healthy, but
// have no effect on the intended run.

// runName is a normalised run id, together with its schedule if the id is a tick.
type runName struct {
	id             string
	schedule, zone string    // "" unless id is a tick
	tick           time.Time // zero unless id is a tick
}

// nameRun normalises a run id that an operator has entered. entries holds the key's entry from each
// store, starting with the main store.
func (s *Set) nameRun(ctx context.Context, entries []*core.Entry, id string) (runName, error) {
	at, isTime := schedule.ParseTime(id)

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
		v := health.Evaluate(e)
		if cron := schedule.Recorded(v.Schedule, v.Zone); cron != nil {
			return s.nameInHistory(ctx, e.Key, id, noSuchTick(e, v, cron, id, at))
		}
	}
	return runName{id: id}, nil
}

// namesIn returns the candidates against which an operator's input is matched to identify a run.
// There is one for each current lease and recent run in entries. The operator may also mean a tick
// that has no recent run, so each of the key's past and present schedules is a candidate too, with
// an empty id.
func namesIn(entries []*core.Entry) (all []runName) {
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
		for _, x := range slices.Backward(e.Expected) {
			all = append(all, runName{schedule: x.Schedule, zone: x.Zone})
		}
	}
	return all
}

// nameInHistory looks up the schedule and time zone of a run id in the main store's full history of
// key. It returns `refusal` if no run has that id. It is the last resort, for an id that is neither
// a recent run nor a scheduled tick.
func (s *Set) nameInHistory(ctx context.Context, key, id string, refusal error) (runName, error) {
	main := Report{Set: New(s.Main())}

	for r, err := range main.Records(ctx, backends.Query{Key: key, Outcomes: backends.Runs}, core.Selection{}) {
		if err != nil || r.RunID == id {
			return runName{id: id, schedule: r.Schedule, zone: r.Zone}, err
		}
	}
	return runName{}, refusal
}

// noSuchTick returns the usage error for a run id that is not a scheduled time, and suggests valid
// times. If id could be parsed as a time, `at` holds that time; otherwise `at` is zero.
func noSuchTick(e *core.Entry, v health.Verdict, cron *schedule.Schedule, id string, at time.Time) error {
	name := func(tick time.Time) string { return tick.UTC().Format(time.RFC3339) }

	remedy := "pass a scheduled time, such as the most recent: " + name(cron.Before(e.At))
	if !at.IsZero() {
		remedy = fmt.Sprintf("the nearest are %s and %s", name(cron.Before(at)), name(cron.After(at)))
	}

	return &backends.UsageError{What: fmt.Sprintf("the run id %q", id),
		Why: fmt.Sprintf("the schedule of %q (%q, time zone %s) has no such tick", e.Key, v.Schedule, cron.Zone()), Remedy: remedy}
}
