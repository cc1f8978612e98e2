package sim

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// This file counts the rare cases of the plans in which a job moves.

func (w *world) reachAll(cases map[string]bool) {
	for what, happened := range cases {
		if happened {
			w.reach("moves: " + what)
		}
	}
}

func (m moves) observeInstall(i *install) {
	before, results := m.before(i)[0], m.resultsOf(i)
	if !i.installed || len(results) > 1 {
		m.reachAll(map[string]bool{"a fault leaves a move uncertain": i.faulted() && !i.installed})
		return
	}

	after, isNewLine := results[0], i.From == "" && i.mayMove()
	moved, dropped := after.from != "", len(before) > 0 && len(after.remembered) == 0
	m.reachAll(map[string]bool{
		"a job moves back":                      moved && before.has(i.To) && before.newest() == after.from,
		"a job moves again":                     moved && len(after.remembered) > 2,
		"a fifth schedule displaces the oldest": moved && before.has(after.from) && !after.has(before[0]),
		"a move replaces another":               moved && len(before) > 0 && !before.has(after.from),
		"a new line moves a job":                moved && isNewLine,
		"a new line has an earlier schedule":    isNewLine && after.isEarlier(i.To),
		"a new line with a new time is no move": isNewLine && len(before) > 0 && !after.has(i.To),
		"a second line drops a move":            dropped && len(i.to) > 1,
		"another schedule drops a move":         dropped && len(i.to) == 1,
		"an old line is applied again":          i.From == i.To && after.isEarlier(i.To),
	})
}

// observeStart counts the reasons why an earlier run on another schedule did not refuse r.
func (m moves) observeStart(r *run) {
	known := m.during(r.acquiring())[0]

	for _, o := range m.runs {
		if o.life.to > r.life.from || !known.hasBoth(r.Schedule, o.Schedule) || o.RunID == "" {
			continue
		}

		kin, ran := kinshipOf(r.tick(), o.tick()), o.started()
		near := !calendarOf(r.Schedule).hasNearer(o.tick().at, r.tick().at)
		m.reachAll(map[string]bool{
			"a run follows " + string(kin):            kin != twins && ran && r.obeysTwins() && (near || kin == notNearest),
			"a run without --attempts follows a twin": kin == twins && ran && r.Attempts == 0,
			"--rerun overrides a twin":                kin == twins && ran && r.Attempts > 0 && r.Rerun,
			"a run uses a twin's second attempt":      kin == twins && ran && r.obeysTwins(),
			"a run follows a paused twin":             kin == twins && o.outcome == backends.Skipped && m.mayBePausedFor(o, o.life),
			"a run follows a drained twin":            kin == twins && o.outcome == drained,
		})
	}
}

// observeRefusal counts that r was refused because of twin, whose state is described by how.
func (m moves) observeRefusal(r, twin *run, how string) {
	known := m.during(r.acquiring())[0]
	own, other := calendarOf(r.Schedule), calendarOf(twin.Schedule)

	m.reachAll(map[string]bool{
		"a twin " + how: true,

		"a host that was left behind is refused": known.newest() == twin.Schedule,
		"a host that was left behind runs first": known.newest() == r.Schedule,
		"a retry is refused":                     !r.namedByClock && r.series == nil,
		"a standby is refused":                   r.Standby > 0 && r.waitingAt != never,
		"a run with several stores is refused":   len(m.plan.Stores) > 1,
		"a run with faults is refused":           r.faulted(),
		"twins have different zones":             own.zone.String() != other.zone.String(),
		"twins share a week":                     own.period == oneWeek,
		"twins share a month":                    own.period == oneMonth,
		"twins are half a day apart":             own.period == oneDay && (r.tick().at-twin.tick().at).Abs() == day/2,
	})
}

// observePrevented counts that checkOneFile would have failed if r had started after earlier.
func (w *world) observePrevented(r, earlier *run) {
	w.reachAll(map[string]bool{
		"one file: a second start is prevented":               true,
		"one file: the two lines have different descriptions": r.About != earlier.About,
	})

	for _, arrival := range []*install{w.arrivalOf(r), w.arrivalOf(earlier)} {
		before := w.installs[:slices.Index(w.installs, arrival)]
		wasUsed := slices.ContainsFunc(before, func(i *install) bool { return i.To == arrival.To })
		wasLeft := slices.ContainsFunc(before, func(i *install) bool { return i.From == arrival.To && i.mayMove() })
		isNewHost := !slices.ContainsFunc(before, func(i *install) bool { return i.host == arrival.host })

		w.reachAll(map[string]bool{
			"one file: a new host brings the new time": isNewHost && !wasUsed && len(before) > 0,
			"one file: a new host has an old file":     isNewHost && wasLeft,
			"one file: a line returns with a new time": !isNewHost && arrival.From == "" && !wasUsed,
		})
	}
}
