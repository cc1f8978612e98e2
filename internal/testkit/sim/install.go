package sim

import (
	"strings"

	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// install executes an Install with the calls that lockrun crontab --apply makes, and records its
// result.
//
// It omits the command's own search for a second start, and installs the line even if that start is
// not skipped, because the store must keep twins apart whatever the command has checked.
type install struct {
	*process
	Install

	from, to []string // the schedules of the host's lines

	preview   map[string]core.Move
	previewed bool // preview is the store's response
	installed bool // the store confirmed the new lines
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
	i := &install{process: newProcess(w, "op", spec.Host, spec.Mishap), Install: spec, from: schedulesIn(spec.From), to: schedulesIn(spec.To)}

	w.installs = append(w.installs, i)
	w.log(i.name, "%s", literal(spec))
	i.launch(i.main)
}

// mayMove reports whether the host has one line and had no more, and the change is not forced.
func (i *install) mayMove() bool {
	return len(i.from) <= 1 && len(i.to) == 1 && i.From != i.To && !i.Force
}

func (i *install) main(set *storeset.Set) {
	main, err := set.Main().Open()
	if err != nil || len(i.to) == 0 {
		return
	}

	jobs := []core.InstalledJob{i.job()}
	expect := func() {
		err := main.Expect(i.ctx, jobs)
		i.sync(func() {
			i.installed = i.installed || err == nil
			i.w.log(i.name, "installed: %t", i.installed)
		})
	}

	var preview map[string]core.Move
	if i.mayMove() {
		preview, err = main.PreviewMoves(i.ctx, jobs, epoch.Add(i.At))
		i.sync(func() {
			i.preview, i.previewed = preview, err == nil
			i.w.log(i.name, "previews %v", preview)
		})
	}

	if !preview[defaultKey].Skipped.IsZero() { // such a move is also recorded before the installation
		expect()
	}
	expect()
}

func (i *install) job() core.InstalledJob {
	zone, _ := zoneOf(i.to[0])
	job := core.InstalledJob{Key: defaultKey, About: i.About, Schedule: i.to[0], Zone: zone, Attempts: i.Attempts,
		MayMove: i.mayMove(), Shared: len(i.to) > 1}

	for _, schedule := range i.from {
		zone, _ := zoneOf(schedule)
		job.Previous = append(job.Previous, core.ZonedSchedule{Schedule: schedule, Zone: zone})
		job.Changed = job.Changed || schedule != job.Schedule
	}
	return job
}

// effect returns the period in which the command may have changed a store.
func (i *install) effect() span {
	if i.faulted() {
		return i.life.longer(longestDelay)
	}
	return i.life
}
