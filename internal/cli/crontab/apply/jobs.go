package apply

import (
	"cmp"
	"errors"
	"os"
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
	line  int
	store config.Store // the first
}

// certainJobs returns the certain jobs of the new crontab, each with how it differs from the lines
// that this host has for its key while old is installed. One job stands for all the lines that
// share a key and a first store, because each comparison reads all of that key's lines.
//
// It also returns the SQLite files that only a job's first run will create.
func (a *application) certainJobs(old installed.Crontab, changes []crontab.Change) (jobs []certainJob, missingFiles []string) {
	settings, lines := newJobSettings(a.inv, old, a.o), crontab.Lines(a.next, a.o)
	before, after := linesByKey(crontab.Lines(old.Text, a.o)), linesByKey(lines)
	elsewhere := linesByKey(linesElsewhere(settings.cron, old, a.o))

	gainsLock := map[int]bool{} // by line
	for _, c := range changes {
		if c.Kind == crontab.Changed && c.NewKey {
			gainsLock[c.Line] = true
		}
	}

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

		// Do not create a SQLite file, because it could get the wrong owner, or hide a missing mount.
		if path := settings.fileOf(cfg.Backends[0]); path != "" {
			if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
				missingFiles = append(missingFiles, path)
				continue
			} else if err != nil {
				continue
			}
		}

		had, has := slices.Concat(before[l.Key], elsewhere[l.Key]), slices.Concat(after[l.Key], elsewhere[l.Key])
		differs := func(other crontab.Line) bool { return !sameTicks(l, other) }
		j := certainJob{line: l.Number, store: cfg.Backends[0]}
		j.InstalledJob = core.InstalledJob{
			Key: cfg.Key, About: cfg.About, Schedule: cfg.Schedule, Zone: ticks.Zone(), Splay: cfg.Splay, Attempts: cfg.Attempts,
			Changed: slices.ContainsFunc(before[l.Key], differs),
			Shared:  slices.ContainsFunc(has, differs),
		}

		for _, was := range had {
			if differs(was) {
				j.Previous = append(j.Previous, scheduleOf(was))
			} else {
				j.Previous = append(j.Previous, j.ZonedSchedule())
			}
		}

		switch {
		case a.gate.forced || len(has) != 1:
		case had == nil:
			j.MayMove = !gainsLock[l.Number]
		case j.Changed && len(had) == 1:
			if was, ticks := settings.of(had[0]); ticks != nil && was.Backends[0].Same(j.store) {
				j.MayMove, j.Previous[0] = true, core.ZonedSchedule{Schedule: was.Schedule, Zone: ticks.Zone()}
			}
		}
		jobs = append(jobs, j)
	}

	slices.Sort(missingFiles)
	return jobs, slices.Compact(missingFiles)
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
