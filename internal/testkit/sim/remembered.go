package sim

import (
	"slices"
	"time"
)

// This file derives from the plan which schedules a key remembers, and which ticks are twins.
//
// A fault or a race can leave open whether a move was recorded, so the checker tracks every
// possibility. It forbids a start only if all of them do, and a refusal only if none explains it.

// mostRemembered is how many schedules a key remembers, according to the manual.
const mostRemembered = 4

// remembered lists the schedules that a key remembers, oldest first.
type remembered []string

// transition is a possible result of an Install.
type transition struct {
	remembered
	from string // the schedule from which a move is recorded, or ""
}

// era is the time between two Installs, including both.
type era struct {
	span
	possible []remembered
}

// scheduledTick is a tick, and the schedule of the line that it belongs to.
type scheduledTick struct {
	schedule string
	at       time.Duration
}

// kinship is the relation between the ticks of two schedules.
type kinship string

const (
	twins          kinship = "a twin"
	otherFrequency kinship = "a tick of another frequency"
	otherPeriod    kinship = "a tick of another period"
	notNearest     kinship = "a tick that is not the nearest"
	otherDate      kinship = "a yearly tick of another date"
	otherCount     kinship = "a tick of a schedule with more or fewer dates"
)

func kinshipOf(a, b scheduledTick) kinship {
	ofA, ofB := calendarOf(a.schedule), calendarOf(b.schedule)
	later := max(a.at, b.at)

	switch p := ofA.period; {
	case p == noPeriod || p != ofB.period:
		return otherFrequency
	case p.of(ofA.local(a.at)) != p.of(ofB.local(b.at)):
		return otherPeriod
	case ofA.hasNearer(b.at, a.at) || ofB.hasNearer(a.at, b.at):
		return notNearest
	case p == oneYear && oneDay.of(ofA.local(a.at)) != oneDay.of(ofB.local(b.at)):
		return otherDate
	case ofA.countInMonth(later) != ofB.countInMonth(later) && ofA.sharesTick(ofB):
		return otherCount
	}
	return twins
}

func (m remembered) hasBoth(a, b string) bool {
	return a != b && m.has(a) && m.has(b)
}

func (m remembered) has(schedule string) bool { return slices.Contains(m, schedule) }

// newest returns "" if the key remembers no schedule.
func (m remembered) newest() string {
	if len(m) == 0 {
		return ""
	}
	return m[len(m)-1]
}

func (m remembered) isEarlier(schedule string) bool { return m.has(schedule) && schedule != m.newest() }

func (m remembered) equal(o remembered) bool { return slices.Equal(m, o) }

// joins reports whether a and b are twins.
func (m remembered) joins(a, b scheduledTick) bool {
	return m.hasBoth(a.schedule, b.schedule) && kinshipOf(a, b) == twins
}

// hasTwinAt reports whether any remembered schedule has a twin of a at the given time. Schedules
// that share a tick share its run id, so it does not matter which line has started the twin.
func (m remembered) hasTwinAt(a scheduledTick, at time.Duration) bool {
	return slices.ContainsFunc(m, func(schedule string) bool {
		return m.joins(a, scheduledTick{schedule, at}) && calendarOf(schedule).has(at)
	})
}

// transitions returns the possible results of i, if the key remembered m until then.
func (w *world) transitions(m remembered, i *install) (all []transition) {
	for _, from := range w.origins(m, i) {
		hasRun := w.hasRun(i.To, i)
		if m.hasBoth(from, i.To) {
			hasRun = answer{}
		}

		if from != "" && !hasRun.surely {
			all = append(all, transition{m.afterMove(from, i.To), from})
		}
		if from == "" || hasRun.maybe {
			all = append(all, transition{m.withoutMove(i), ""})
		}
	}
	return all
}

// origins returns the schedules from which i may move the job, with "" for none.
func (w *world) origins(m remembered, i *install) (schedules []string) {
	switch {
	case !i.mayMove():
		return []string{""}
	case i.From != "":
		return i.from
	case i.Attempts == 0, i.About == "", m.has(i.To):
		return []string{""}
	}

	last, orNone := w.lastFinished(i)
	for _, r := range last {
		if r.About == i.About && r.Schedule != i.To {
			schedules = append(schedules, r.Schedule)
		} else {
			orNone = true
		}
	}
	if orNone {
		schedules = append(schedules, "")
	}
	return schedules
}

// lastFinished returns the runs that may have been the key's last finished run during i. orNone is
// false if some run had certainly finished.
func (w *world) lastFinished(i *install) (runs []*run, orNone bool) {
	var latestEnd time.Duration
	for _, r := range w.runs {
		if r.started() && r.releasedAt < i.life.from && !r.faulted() {
			latestEnd = max(latestEnd, r.job.ran.to)
		}
	}

	for _, r := range w.runs {
		if r.mayHaveUsedAttempt(i.effect().to) && w.holding(r).to+w.tolerance() >= latestEnd {
			runs = append(runs, r)
		}
	}
	return runs, latestEnd == 0
}

func (m remembered) afterMove(from, to string) remembered {
	var kept remembered
	if m.has(from) {
		kept = slices.DeleteFunc(slices.Clone(m), func(s string) bool { return s == from || s == to })
	}

	kept = append(kept, from, to)
	return kept[max(0, len(kept)-mostRemembered):]
}

// withoutMove returns what the key remembers after i, if i records no move.
func (m remembered) withoutMove(i *install) remembered {
	changesLine := len(i.from) > 0 && len(i.to) == 1 && !slices.Contains(i.from, i.To)
	if len(i.to) > 1 || (changesLine && i.To != m.newest()) {
		return nil
	}
	return m
}

// answer is the answer to a question that a fault or a race can leave open.
type answer struct{ surely, maybe bool }

// hasRun answers whether schedule had run when i took effect.
func (w *world) hasRun(schedule string, i *install) (a answer) {
	for _, r := range w.runs {
		if r.Schedule == schedule {
			a.surely = a.surely || (r.started() && r.grantedAt < i.life.from)
			a.maybe = a.maybe || r.mayHaveUsedAttempt(i.effect().to)
		}
	}
	return a
}

// eras returns one era before the first Install, and one after each. Installs must not overlap.
func (w *world) eras() []era {
	eras := []era{{span{0, never}, []remembered{{}}}}

	for _, i := range w.installs {
		last := &eras[len(eras)-1]
		last.to = i.effect().to

		var possible []remembered
		if !i.installed {
			possible = slices.Clone(last.possible)
		}
		for _, before := range last.possible {
			for _, next := range w.transitions(before, i) {
				if (i.installed || i.faulted()) && !slices.ContainsFunc(possible, next.equal) {
					possible = append(possible, next.remembered)
				}
			}
		}
		eras = append(eras, era{span{i.life.from, never}, possible})
	}
	return eras
}

func every[T any](values []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(values, func(v T) bool { return !holds(v) })
}
