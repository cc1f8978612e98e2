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

// remembered is what a key remembers of its moves.
type remembered struct {
	schedules []string // oldest first

	taken   string   // a schedule that a second job may have taken, from which no move is recorded
	takenBy *install // nil if there is no such schedule
	expiry  span     // a run of a later tick frees that schedule
}

// transition is a possible result of an Install.
type transition struct {
	remembered
	moved bool // a move is recorded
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
)

func kinshipOf(a, b scheduledTick) kinship {
	ofA, ofB := calendarOf(a.schedule), calendarOf(b.schedule)

	switch p := ofA.period; {
	case p == noPeriod || p != ofB.period:
		return otherFrequency
	case p.of(ofA.local(a.at)) != p.of(ofB.local(b.at)):
		return otherPeriod
	case ofA.hasNearer(b.at, a.at) || ofB.hasNearer(a.at, b.at):
		return notNearest
	}
	return twins
}

func (m remembered) hasBoth(a, b string) bool {
	return a != b && m.has(a) && m.has(b)
}

func (m remembered) has(schedule string) bool { return slices.Contains(m.schedules, schedule) }

// newest returns "" if the key remembers no schedule.
func (m remembered) newest() string {
	if len(m.schedules) == 0 {
		return ""
	}
	return m.schedules[len(m.schedules)-1]
}

func (m remembered) equal(o remembered) bool {
	return slices.Equal(m.schedules, o.schedules) && m.takenBy == o.takenBy && m.taken == o.taken
}

// joins reports whether a and b are twins.
func (m remembered) joins(a, b scheduledTick) bool {
	return m.hasBoth(a.schedule, b.schedule) && kinshipOf(a, b) == twins
}

// hasTwinAt reports whether any remembered schedule has a twin of a at the given time. Schedules
// that share a tick share its run id, so it does not matter which line has started the twin.
func (m remembered) hasTwinAt(a scheduledTick, at time.Duration) bool {
	return slices.ContainsFunc(m.schedules, func(schedule string) bool {
		return m.joins(a, scheduledTick{schedule, at}) && calendarOf(schedule).has(at)
	})
}

// transitions returns the possible results of i, if the key remembered m until then.
func (w *world) transitions(m remembered, i *install) (all []transition) {
	if len(i.to) == 0 {
		return []transition{{m, false}}
	}

	moves := w.recordsMove(m, i)
	if moves.maybe {
		all = append(all, transition{m.afterMove(i), true})
	}
	if moves.surely {
		return all
	}

	next := m
	if isOtherJob := i.To != m.newest() && !slices.Contains(i.from, i.To); isOtherJob || i.NewCommand || len(i.to) > 1 {
		next.schedules = nil
	}

	// The line may be a copy that gets its own command now, and its own time next.
	if i.NewCommand && i.From == i.To && i.Attempts > 0 {
		wasTaken := m.taken == i.To && !w.hasRun(i.To, m.expiry, i).surely
		if wasTaken || !w.hasRun(i.To, span{}, i).surely { // without a run, the key may not exist
			all = append(all, transition{next, false})
		}
		next.taken, next.takenBy, next.expiry = i.To, i, i.effect()
		return append(all, transition{next, false})
	}

	taken, orNone := w.takenBy(m, i)
	if orNone {
		all = append(all, transition{next, false})
	}
	for _, schedule := range taken {
		ticks, effect := calendarOf(schedule), i.effect()
		next.taken, next.takenBy, next.expiry = schedule, i, span{ticks.next(effect.from - w.blur()), ticks.next(effect.to + w.blur())}
		all = append(all, transition{next, false})
	}
	return all
}

// takenBy returns the schedules of which i, which records no move, may give one to a second job.
// orNone is false if it certainly gives one.
func (w *world) takenBy(m remembered, i *install) (schedules []string, orNone bool) {
	switch n := slices.Index(m.schedules, i.From); {
	case len(i.from) == 1 && len(i.to) > 1: // the added line may have the time at which the job has run so far
		hasRun := w.hasRun(i.From, span{}, i)
		if n <= 0 || hasRun.maybe {
			schedules = append(schedules, i.From)
		}
		if n > 0 && !hasRun.surely {
			schedules = append(schedules, m.schedules[n-1])
		}
		return schedules, false

	case m.has(i.to[0]) && i.to[0] != m.newest() && !slices.ContainsFunc(i.from, m.has):
		return i.to[:1], false

	case len(i.from) == 1 && i.From != i.To:
		if alternated := w.haveAlternated(i.From, i.To, i); alternated.maybe {
			return i.to, !alternated.surely
		}
	}
	return nil, true
}

func (m remembered) afterMove(i *install) remembered {
	var kept []string
	if m.has(i.From) {
		kept = slices.DeleteFunc(slices.Clone(m.schedules), func(s string) bool { return s == i.From || s == i.To })
	}

	kept = append(kept, i.From, i.To)
	m.schedules = kept[max(0, len(kept)-mostRemembered):]
	return m
}

// answer is the answer to a question that a fault or a race can leave open.
type answer struct{ surely, maybe bool }

func (w *world) recordsMove(m remembered, i *install) answer {
	if !i.keepsOneLine() || i.From == i.To || i.NewCommand {
		return answer{}
	}

	var hasRun answer
	if !m.hasBoth(i.From, i.To) {
		if m.has(i.To) && i.To != m.newest() { // the moved job has left that time to another
			return answer{}
		}
		hasRun = w.hasRun(i.To, span{}, i)
	}

	isFree := answer{true, true}
	if m.taken == i.From {
		isFree = w.hasRun(i.From, m.expiry, i)
	}
	return answer{surely: isFree.surely && !hasRun.maybe, maybe: isFree.maybe && !hasRun.surely}
}

// hasRun answers whether a tick of schedule that is later than since had run when i took effect.
func (w *world) hasRun(schedule string, since span, i *install) (a answer) {
	for _, r := range w.runs {
		if r.Schedule == schedule {
			a.surely = a.surely || (r.started() && r.tick().at > since.to+w.blur() && r.grantedAt < i.life.from)
			a.maybe = a.maybe || (r.mayHaveUsedAttempt(i.effect().to) && r.life.to >= since.from-w.blur())
		}
	}
	return a
}

// haveAlternated answers whether the runs of two schedules had alternated when i took effect. The
// manual does not say how often, so the answer is certain only after two runs of each in turn.
func (w *world) haveAlternated(a, b string, i *install) answer {
	var turns []string
	for _, r := range w.runs {
		if (r.Schedule == a || r.Schedule == b) && r.started() && r.namedByClock && r.grantedAt < i.life.from {
			turns = append(turns, r.Schedule)
		}
	}
	return answer{surely: len(slices.Compact(turns)) >= 4, maybe: w.hasRun(a, span{}, i).maybe && w.hasRun(b, span{}, i).maybe}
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
