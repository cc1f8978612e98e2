package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// silentStores are the stores for which --apply has already waited a whole --backend-timeout.
type silentStores []config.Store

// expectJobs makes the first store of each job in the installed crontab next expect its schedule.
// old is the crontab that next has replaced. A failure is not an error, because a host must be able
// to install its crontab during an outage.
func expectJobs(inv *invocation.Invocation, old installed.Crontab, next string, o crontab.Options, silent silentStores) {
	jobs := installedJobs(inv, old, next, o)
	stores := slices.SortedFunc(maps.Keys(jobs), func(a, b config.Store) int { return strings.Compare(a.URL, b.URL) })

	errs := make([]error, len(stores))
	var all sync.WaitGroup
	for i, st := range stores {
		if slices.ContainsFunc(silent, st.Same) {
			errs[i] = fmt.Errorf("cannot record the schedules on %s: no response within %s", st.Shown(), ui.Duration(inv.Cfg.BackendTimeout))
		} else {
			all.Go(func() { errs[i] = expectIn(inv, st, jobs[st]) })
		}
	}
	all.Wait()

	for _, err := range errs {
		if err != nil {
			inv.UI.Announce("%v (the crontab is installed, but lockrun check will not know of new or moved jobs "+
				"until they run or you apply the file again)", err)
			inv.UI.Flush()
		}
	}
}

func expectIn(inv *invocation.Invocation, st config.Store, jobs []core.InstalledJob) error {
	cfg := *inv.Cfg
	cfg.ReadOnly = false

	store, err := inv.Open(&cfg, st)
	if err != nil {
		return fmt.Errorf("cannot record the schedules on %s: %w", st.Shown(), err)
	}
	defer store.Close()

	return store.Expect(context.Background(), jobs)
}

// installedJobs returns the scheduled jobs of next by their first store. It omits a job unless its
// key, store and schedule are certain, because a wrong expectation raises a false alarm.
func installedJobs(inv *invocation.Invocation, old installed.Crontab, next string, o crontab.Options) map[config.Store][]core.InstalledJob {
	lines, before := crontab.Lines(next, o), linesByKey(crontab.Lines(old.Text, o))
	settings := newJobSettings(inv, old, o)
	onHost := linesByKey(slices.Concat(lines, linesElsewhere(settings.cron, old, o)))

	jobs := map[config.Store][]core.InstalledJob{}
	for _, l := range lines {
		cfg, ticks := settings.of(l)
		if ticks == nil {
			continue
		}

		differs := func(other crontab.Line) bool { return !sameTicks(l, other) }
		if !slices.ContainsFunc(onHost[l.Key], differs) {
			jobs[cfg.Backends[0]] = append(jobs[cfg.Backends[0]], core.InstalledJob{
				Key: cfg.Key, About: cfg.About, Schedule: cfg.Schedule, Zone: ticks.Zone(), Splay: cfg.Splay,
				Changed: slices.ContainsFunc(before[l.Key], differs),
			})
		}
	}
	return jobs
}

// linesElsewhere returns the lines of the system crontabs other than own, as far as they are
// readable.
func linesElsewhere(cron installed.Cron, own installed.Crontab, o crontab.Options) (lines []crontab.Line) {
	others, _ := cron.System()
	o.System = true

	for _, other := range others {
		if !crontab.SameFile(other.Path, own.Path) {
			lines = append(lines, crontab.Lines(other.Text, o)...)
		}
	}
	return lines
}

func linesByKey(lines []crontab.Line) map[string][]crontab.Line {
	byKey := map[string][]crontab.Line{}
	for _, l := range lines {
		byKey[l.Key] = append(byKey[l.Key], l)
	}
	return byKey
}

// sameTicks reports whether two lines have the same schedule. A line's time fields stand in for a
// missing --schedule.
func sameTicks(a, b crontab.Line) bool {
	if a.Schedule() == b.Schedule() && schedule.HasZone(a.Schedule()) {
		return true
	}

	zoneOf := func(l crontab.Line) (expr, zone string) {
		expr = cmp.Or(l.Schedule(), l.Times())
		if ticks := crontab.ScheduleIn(expr, l.Variables()["TZ"]); ticks != nil {
			zone = ticks.Zone()
		}
		return expr, zone
	}

	exprA, zoneA := zoneOf(a)
	exprB, zoneB := zoneOf(b)
	return schedule.SameTicks(exprA, zoneA, exprB, zoneB)
}
