package apply

import (
	"cmp"
	"slices"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// certainJob is a line of the new crontab whose key, first store and schedule are certain. No other
// line is reported to a store, because a wrong expectation raises a false alarm, and a wrong move
// refuses runs.
type certainJob struct {
	core.InstalledJob
	line int

	stores     []config.Store
	reachesAll bool // the stores after the first are certain too
}

// certainJobs returns the certain jobs of the new crontab, each with how it differs from the lines
// that this host has for its key while old is installed. One job stands for all the lines that
// share a key and a first store, because each comparison reads all of that key's lines.
func (a *application) certainJobs(old installed.Crontab) (jobs []certainJob) {
	settings, lines := newJobSettings(a.inv, old, a.o), crontab.Lines(a.next, a.o)
	before, after := linesByKey(crontab.Lines(old.Text, a.o)), linesByKey(lines)
	elsewhere := linesByKey(linesElsewhere(settings.cron, old, a.o))

	type place struct {
		store config.Store
		key   string
	}
	seen := map[place]bool{}

	for _, l := range slices.Backward(lines) {
		cfg, ticks := settings.of(l)
		if ticks == nil || seen[place{cfg.Backends[0], cfg.Key}] {
			continue
		}
		seen[place{cfg.Backends[0], cfg.Key}] = true

		had, has := slices.Concat(before[l.Key], elsewhere[l.Key]), slices.Concat(after[l.Key], elsewhere[l.Key])
		differs := func(other crontab.Line) bool { return !sameTicks(l, other) }
		work := l.Work()
		j := certainJob{line: l.Number, stores: cfg.Backends, reachesAll: settings.reachesAll(l, cfg.Backends[1:])}
		j.InstalledJob = core.InstalledJob{
			Key: cfg.Key, About: cfg.About, Schedule: cfg.Schedule, Zone: ticks.Zone(), Splay: cfg.Splay, Attempts: cfg.Attempts,
			Changed:    slices.ContainsFunc(before[l.Key], differs),
			Shared:     slices.ContainsFunc(has, differs),
			NewCommand: had != nil && !slices.ContainsFunc(had, func(was crontab.Line) bool { return was.Work() == work }),
		}

		for _, was := range had {
			if differs(was) {
				j.Previous = append(j.Previous, scheduleOf(was))
			} else {
				j.Previous = append(j.Previous, j.ZonedSchedule())
			}
		}

		if j.Changed && len(had) == 1 && len(has) == 1 && !a.gate.forced {
			if was, ticks := settings.of(had[0]); ticks != nil && was.Backends[0].Same(cfg.Backends[0]) {
				j.MayMove, j.PreviousAbout = true, was.About
				j.Previous[0] = core.ZonedSchedule{Schedule: was.Schedule, Zone: ticks.Zone()}
			}
		}
		jobs = append(jobs, j)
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

	return scheduleOf(a).Same(scheduleOf(b))
}

// scheduleOf returns the schedule of l, as far as the crontab shows it.
func scheduleOf(l crontab.Line) core.ZonedSchedule {
	s := core.ZonedSchedule{Schedule: cmp.Or(l.Schedule(), l.Times())}
	if ticks := crontab.ScheduleIn(s.Schedule, l.Variables()["TZ"]); ticks != nil {
		s.Zone = ticks.Zone()
	}
	return s
}
