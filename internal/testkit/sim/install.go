package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// install executes an Install with the calls that lockrun crontab --apply makes, and records its
// result.
//
// It omits the command's own search for a second start. It offers the next tick of every possible
// move to Set.Skip, and installs the line even if that tick is not skipped, because the store must
// keep twins apart whatever the command has checked.
type install struct {
	*process
	Install

	from, to []string      // the schedules of the host's lines
	tick     time.Duration // the tick that it offers to skip, or never

	skipped   *core.Twin // the twin because of which it skipped tick
	unmarked  bool       // a store would still have granted tick afterwards
	installed bool       // the store confirmed the new lines
}

// lineSeparator separates the schedules in Install.From and Install.To.
const lineSeparator = "; "

func schedulesIn(lines string) []string {
	if lines == "" {
		return nil
	}
	return strings.Split(lines, lineSeparator)
}

func (spec Install) play(w *world) {
	i := &install{process: newProcess(w, "op", spec.Host, spec.Mishap), Install: spec, from: schedulesIn(spec.From), to: schedulesIn(spec.To), tick: never}
	if i.keepsOneLine() && i.From != i.To && i.Attempts > 0 && !i.Unchecked {
		i.tick = calendarOf(i.To).next(now())
	}

	w.installs = append(w.installs, i)
	w.log(i.name, "%s", literal(spec))
	i.launch(i.main)
}

// keepsOneLine reports whether the host had and has one line, and the change is not forced.
func (i *install) keepsOneLine() bool { return len(i.from) == 1 && len(i.to) == 1 && !i.Force }

func (i *install) main(set *storeset.Set) {
	main, err := set.Main().Open()
	if err != nil || len(i.to) == 0 {
		return
	}

	job := i.job()
	if i.tick != never && i.skip(set, job) != nil {
		return
	}

	err = main.Expect(i.ctx, []core.InstalledJob{job})
	i.sync(func() {
		i.installed = err == nil
		i.w.log(i.name, "ends; installed: %t", i.installed)
	})
}

func (i *install) job() core.InstalledJob {
	zone, _ := zoneOf(i.to[0])
	job := core.InstalledJob{Key: defaultKey, Schedule: i.to[0], Zone: zone, Attempts: i.Attempts,
		Changed: len(i.from) > 0 && !slices.Contains(i.from, i.to[0]), MayMove: i.keepsOneLine(), NewCommand: i.NewCommand, Shared: len(i.to) > 1}

	for _, schedule := range i.from {
		zone, _ := zoneOf(schedule)
		job.Previous = append(job.Previous, core.ZonedSchedule{Schedule: schedule, Zone: zone})
	}
	return job
}

func (i *install) skip(set *storeset.Set, job core.InstalledJob) error {
	start := storeset.SecondStart{Job: job, Tick: epoch.Add(i.tick), By: i.name, Host: i.host}

	twin, err := set.MaySkip(i.ctx, start)
	if twin == nil || err != nil {
		return err
	}

	twin, err = set.Skip(i.ctx, start)
	if twin == nil || err != nil {
		return err
	}

	unmarked := slices.ContainsFunc(set.With(storeset.Backend), i.grantsTick)
	i.sync(func() {
		i.skipped, i.unmarked = twin, unmarked
		i.w.log(i.name, "skips %s because of %s", nameOf(i.tick), twin.RunID)
	})
	return nil
}

// grantsTick reports whether m would grant i's tick to a run that knows nothing of twins. The
// probe cannot wait for the end of the plan, because any refused run also marks the tick.
func (i *install) grantsTick(m *storeset.Member) bool {
	store, err := m.Open()
	return err == nil && holder.Probe(i.ctx, store, backends.Request{Key: defaultKey, RunID: nameOf(i.tick), Slots: 1}, holder.Options{}) == nil
}

// effect returns the period in which the command may have changed a store.
func (i *install) effect() span {
	if i.faulted() {
		return i.life.longer(longestDelay)
	}
	return i.life
}
