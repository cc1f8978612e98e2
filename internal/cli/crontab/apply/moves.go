package apply

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
)

// skip is a moved job's next start, which the job's store will refuse once it has recorded the move.
type skip struct {
	tick    time.Time
	refusal *objection // applies if the move cannot be recorded; may be nil
}

// previewMoves asks the stores which jobs with --attempts will move, and sets a.skips and
// a.newLineMoves. A store that fails confirms no move.
func (a *application) previewMoves() {
	a.skips, a.newLineMoves = map[int]*skip{}, map[int]core.Move{}
	candidates := slices.DeleteFunc(slices.Clone(a.jobs), func(j certainJob) bool { return !j.MayMove || j.Attempts == 0 })

	for _, b := range batchesOf(candidates) {
		store, err := a.inv.Open(a.inv.Cfg, b.store)
		if err != nil {
			continue
		}

		began := time.Now()
		moves, err := store.PreviewMoves(context.Background(), b.installed(), a.now)
		if store.Close(); err != nil && time.Since(began) >= a.inv.Cfg.BackendTimeout {
			a.silent = append(a.silent, b.store)
		}

		for _, j := range b.jobs {
			if move, found := moves[j.Key]; found && j.Previous == nil {
				a.newLineMoves[j.line] = move
			} else if !move.Skipped.IsZero() {
				a.skips[j.line] = &skip{tick: move.Skipped}
			}
		}
	}
}

// recordSkips records the moves that skip a start, and returns the jobs that remain to be recorded.
// Call it before the installation, so that no crontab has an unprotected second start, but only once
// nothing else is refused.
func (a *application) recordSkips() (rest []certainJob, _ error) {
	var skipping []certainJob
	for _, j := range a.jobs {
		if a.skips[j.line] != nil && !a.inv.Cfg.Print {
			skipping = append(skipping, j)
		} else {
			rest = append(rest, j)
		}
	}

	for _, b := range batchesOf(skipping) {
		err := a.expect(b)
		if err == nil {
			continue
		}

		for _, j := range b.jobs {
			if refusal := a.skips[j.line].refusal; refusal != nil {
				a.gate.warn("cannot skip the next start of %q: %v", j.Key, err)
				a.gate.add(*refusal)
			}
			delete(a.skips, j.line)
		}
		rest = append(rest, b.jobs...)
	}
	return rest, a.gate.decide()
}

// announceMoves prints a notice for each skipped start, and for each new line that moves a job.
// Either can cost a run, so --quiet makes them warnings instead of hiding them.
func (a *application) announceMoves() {
	announce, skipping, moves := a.inv.UI.Announce, "skipping", "moves"
	if a.inv.Cfg.Quiet {
		announce = a.inv.UI.Alarm
	}
	if a.inv.Cfg.Print {
		skipping, moves = "would skip", "would move"
	}

	for _, j := range slices.Backward(a.jobs) {
		if s := a.skips[j.line]; s != nil {
			announce("%s the start of %q at %s, because the job has already run %s%s", skipping, j.Key,
				s.tick.Local().Format(localTime+" MST"), periodNames[j.ZonedSchedule().Cron().Period()],
				terminal.Then("; to run it anyway", terminal.RunAnyway(j.Key, schedule.RunID(s.tick))))
		}
		if move, found := a.newLineMoves[j.line]; found {
			announce("the new line for %q %s that job from the schedule %s, with which it last ran on %s; "+
				"if the line is another job, give it its own key", j.Key, moves, move.From, move.Holder)
		}
		a.inv.UI.Flush()
	}
}
