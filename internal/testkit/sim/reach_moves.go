package sim

import (
	"github.com/lockrun/lockrun/backends"
)

// This file counts the rare cases of the plans in which a job moves.

func (m moves) reachAll(cases map[string]bool) {
	for what, happened := range cases {
		if happened {
			m.reach("moves: " + what)
		}
	}
}

func (m moves) observeInstall(i *install) {
	before, results := m.before(i)[0], m.resultsOf(i)
	if !i.installed || len(results) > 1 {
		m.reachAll(map[string]bool{"a fault leaves a move uncertain": i.faulted() && !i.installed})
		return
	}

	after := results[0]
	dropped := before.newest() != "" && after.newest() == ""
	m.reachAll(map[string]bool{
		"a job moves back":                      after.moved && before.has(i.To) && before.newest() == i.From,
		"a job moves again":                     after.moved && len(after.schedules) > 2,
		"a fifth schedule displaces the oldest": after.moved && before.has(i.From) && !after.has(before.schedules[0]),
		"a move replaces another":               after.moved && before.newest() != "" && !before.has(i.From),
		"a new command drops a move":            dropped && i.NewCommand,
		"a second line drops a move":            dropped && len(i.to) > 1,
		"another schedule drops a move":         dropped && len(i.to) == 1 && !i.NewCommand,
		"a job leaves a time that is taken":     !after.moved && before.taken == i.From && i.keepsOneLine() && i.From != i.To,
		"an old line is applied again":          i.From == i.To && after.has(i.To) && after.newest() != i.To,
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
