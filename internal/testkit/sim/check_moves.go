package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks that a moved job starts once in each period: not twice, and not never.

// moves is what the checker knows about a key whose job moves.
type moves struct {
	*world
	eras []era
}

// checkMoves replaces checkRuns in a plan with Moves, because most of those checks assume that a
// key has one schedule and that each tick stands alone.
func (w *world) checkMoves() {
	m := moves{w, w.eras()}

	for _, i := range w.installs {
		m.checkSkip(i)
		m.observeInstall(i)
	}

	for _, r := range w.runs {
		w.checkDrains(r)
		w.checkOutage(r)

		switch {
		case r.started():
			w.checkOverlap(r, w.rivalsOf(r))
			w.checkPauses(r)
			m.checkStart(r)
			m.observeStart(r)
		case r.outcome == backends.Done:
			m.checkDone(r)
		case r.outcome == backends.Skipped && !r.declined():
			m.checkSkipped(r)
		}
	}
}

// during returns everything that the key may have remembered at some time in s.
func (m moves) during(s span) (possible []remembered) {
	for _, e := range m.eras {
		if e.meets(s) {
			possible = append(possible, e.possible...)
		}
	}
	return possible
}

func (r *run) tick() scheduledTick { return scheduledTick{r.Schedule, tickOf(r.RunID)} }

// obeysTwins reports whether the twins of r's tick can refuse r.
func (r *run) obeysTwins() bool { return r.Attempts > 0 && !r.Rerun }

// mayHaveUsedAttempt reports whether a store may have counted an attempt for r by the given time.
func (r *run) mayHaveUsedAttempt(by time.Duration) bool {
	return r.life.from <= by && (r.granted() || (r.sentAcquire && r.faulted()))
}

// surelyTwins reports whether the tick of o was a twin of r's throughout s. If several schedules
// have run that tick, it may belong to any of them.
func (m moves) surelyTwins(r, o *run, s span) bool {
	isTwin := func(same *run) bool {
		ranIt := same.sameRun(o) && same.mayHaveUsedAttempt(s.to)
		return !ranIt || every(m.during(s), func(known remembered) bool { return known.joins(r.tick(), same.tick()) })
	}
	return r.obeysTwins() && !r.sameRun(o) && every(m.runs, isTwin)
}

// mayRepeat reports whether r may have counted o as a run of its own tick or of a twin.
func (m moves) mayRepeat(r, o *run) bool {
	hasTwin := func(known remembered) bool { return known.hasTwinAt(r.tick(), o.tick().at) }
	asking := r.acquiring().longer(longestDelay)
	return r.sameRun(o) || (r.obeysTwins() && slices.ContainsFunc(m.during(asking), hasTwin))
}

// checkStart checks that neither r's own tick nor its twins forbade the start of r's job.
func (m moves) checkStart(r *run) {
	if r.Rerun {
		return
	}

	starts := 0
	for _, o := range m.runs {
		earlier := o.started() && o.grantedAt < r.grantedAt
		if !earlier || !(r.sameRun(o) || m.surelyTwins(r, o, span{r.earliestGrant(), r.grantedAt})) {
			continue
		}

		starts++
		if o.outcome == backends.Succeeded && o.releasedAt < r.earliestGrant() {
			m.violate(MovedOnce, "%s starts %s, although %s has completed %s", r.name, r.RunID, o.name, o.RunID)
		}
		if o.job.ran.has(r.job.ran.from) {
			m.violateUnless([]exemption{m.overlapExemption(r, o)}, MovedOnce, "%s starts %s while %s runs %s", r.name, r.RunID, o.name, o.RunID)
		}
	}
	if r.Attempts > 0 && starts >= r.Attempts {
		m.violate(MovedOnce, "%s starts %s with --attempts %d, although that tick and its twins have had %d", r.name, r.RunID, r.Attempts, starts)
	}

	for _, i := range m.installs {
		if i.skipped != nil && i.tick == r.tick().at && i.life.to < r.earliestGrant() {
			m.violate(MovedOnce, "%s starts %s, which %s has skipped", r.name, r.RunID, i.name)
		}
	}
}

// countsAsSuccess reports whether o had succeeded by the given time, or had rerun a tick that was
// marked as done because of a twin. A rerun does not remove that mark, whatever its outcome.
func (m moves) countsAsSuccess(o *run, by time.Duration) bool {
	if o.job.outcome == backends.Succeeded && o.job.ran.to <= by {
		return true
	}

	closed := func(r *run) bool { return r.sameRun(o) && r.outcome == backends.Done && r.life.from < o.life.from }
	skipped := func(i *install) bool { return i.skipped != nil && i.tick == o.tick().at && i.life.from < o.life.from }
	return o.Rerun && o.mayHaveUsedAttempt(by) && (slices.ContainsFunc(m.runs, closed) || slices.ContainsFunc(m.installs, skipped))
}

// checkDone checks that r was refused as done because its tick or a twin had succeeded. An earlier
// run or an Install may have found that twin, and marked the tick.
func (m moves) checkDone(r *run) {
	var causes []*run
	for _, o := range m.runs {
		found := func(by *run) bool {
			return by.sameRun(r) && by.life.from <= r.refusedAt && m.countsAsSuccess(o, by.acquiring().to+longestDelay) && m.mayRepeat(by, o)
		}
		skipped := func(i *install) bool {
			marked := i.skipped != nil || i.faulted()
			return marked && i.tick == r.tick().at && i.life.from < r.refusedAt && m.maySkipFor(i, o)
		}

		if slices.ContainsFunc(m.runs, found) || slices.ContainsFunc(m.installs, skipped) {
			causes = append(causes, o)
		}
	}

	if len(causes) == 0 || r.Rerun {
		m.violate(PeriodRuns, "%s is refused as done, but neither %s nor a twin has succeeded", r.name, r.RunID)
		return
	}
	m.checkSameWork(r, causes)

	if !slices.ContainsFunc(causes, r.sameRun) {
		m.observeRefusal(r, causes[0], "has succeeded")
		if !r.faulted() && !m.isDone(r) {
			m.violate(MovedOnce, "%s does not mark its own tick as done", r.name)
		}
	}
}

// checkSkipped checks that r was skipped because of a pause, a busy key, or the attempts of its
// tick and that tick's twins.
func (m moves) checkSkipped(r *run) {
	var causes, running []*run
	used := 0

	for _, o := range m.runs {
		if !o.mayHaveUsedAttempt(r.refusedAt) || (o.RunID != "" && !m.mayRepeat(r, o)) {
			continue
		}

		causes, used = append(causes, o), used+1
		if o.faulted() { // each of its requests may have been granted
			used += len(o.acquireTimes)
		}
		if m.holding(o).meets(r.acquiring()) {
			running = append(running, o)
		}
	}

	switch {
	case m.inTheWay(r), m.mayBeOutdated(r, m.runs):
	case r.obeysTwins() && used >= r.Attempts, len(running) > 0:
		m.checkSameWork(r, causes)
	default:
		m.violate(PeriodRuns, "%s is skipped, but nothing blocks %s: %v", r.name, r.RunID, r.refusal)
	}

	if len(causes) == 1 && causes[0].started() && !r.sameRun(causes[0]) {
		switch o := causes[0]; {
		case o.job.ran.has(r.refusedAt):
			m.observeRefusal(r, o, "is running")
		case o.job.outcome == backends.Failed, o.job.outcome == backends.Crashed:
			m.observeRefusal(r, o, "has "+string(o.job.outcome))
		}
	}
}

// checkSameWork checks that r was not refused only because of another job on its key. It does not
// depend on the definition of twins, so it also finds a set-up for which that is too wide.
func (m moves) checkSameWork(r *run, causes []*run) {
	if !slices.ContainsFunc(causes, func(o *run) bool { return o.Work == r.Work || o.sameRun(r) }) {
		m.violateUnless(m.unseenJob(r, causes[0]), PeriodRuns, "%s loses %s to %s, which is another job", r.name, r.RunID, causes[0].name)
	}
}

// unseenJob returns the reasons why the store may not have known that r and o are different jobs.
func (m moves) unseenJob(r, o *run) (exemptions []exemption) {
	for _, i := range m.installs {
		takes := (slices.Contains(i.to, r.Schedule) || slices.Contains(i.to, o.Schedule)) && i.life.from < r.refusedAt
		joins := len(i.to) == 1 && i.From != i.To && m.precedesMove(i) && !m.haveAlternated(i.From, i.To, i).surely

		exemptions = append(exemptions, exemptIf(takes && i.faulted() && !i.installed, unrecordedLine), exemptIf(takes && joins, sameLine))
	}
	return exemptions
}

// precedesMove reports whether another host later leaves the schedule that i installs, and none
// has left it yet.
func (m moves) precedesMove(i *install) bool {
	first := slices.IndexFunc(m.installs, func(o *install) bool { return o.From == i.To && o.To != i.To })
	return first > slices.Index(m.installs, i) && m.installs[first].host != i.host
}

// maySkipFor reports whether the success of o may have allowed i to skip its tick.
func (m moves) maySkipFor(i *install, o *run) bool {
	if !m.countsAsSuccess(o, i.life.to) {
		return false
	}

	return slices.ContainsFunc(m.resultsOf(i), func(t transition) bool {
		return t.moved && t.hasTwinAt(scheduledTick{i.To, i.tick}, o.tick().at)
	})
}

// before returns everything that the key may have remembered when i began.
func (m moves) before(i *install) []remembered { return m.eras[slices.Index(m.installs, i)].possible }

func (m moves) resultsOf(i *install) (all []transition) {
	for _, known := range m.before(i) {
		all = append(all, m.transitions(known, i)...)
	}
	return all
}

// checkSkip checks that i skipped its tick exactly if it recorded a move, and both a twin and the
// key's last run had succeeded.
func (m moves) checkSkip(i *install) {
	if i.tick == never {
		return
	}

	var last *run
	settled := true // the store knows the result of every earlier run
	for _, r := range m.runs {
		if r.mayHaveUsedAttempt(i.life.to) {
			settled = settled && r.releasedAt < i.life.from && !r.faulted()
			if last == nil || r.grantedAt > last.grantedAt {
				last = r
			}
		}
	}
	// With several slots, the run that started last need not be the run that ended last.
	settled = settled && last != nil && !slices.ContainsFunc(m.runs, func(r *run) bool { return r != last && r.job.ran.meets(last.job.ran) })

	requiresSkip := func(o *run) bool {
		joins := func(t transition) bool { return t.moved && t.joins(scheduledTick{i.To, i.tick}, o.tick()) }
		return o.outcome == backends.Succeeded && o.releasedAt < i.life.from && every(m.resultsOf(i), joins)
	}

	switch {
	case i.skipped == nil:
		if settled && !i.faulted() && slices.ContainsFunc(m.runs, requiresSkip) {
			if last.outcome == backends.Succeeded {
				m.violate(SkipsSecondStart, "%s does not skip %s, although its twin has succeeded", i.name, nameOf(i.tick))
			}
			m.reach("moves: a failure keeps --apply from skipping")
		}
	case !slices.ContainsFunc(m.runs, func(o *run) bool { return m.maySkipFor(i, o) }):
		m.violate(PeriodRuns, "%s skips %s, but no twin has succeeded", i.name, nameOf(i.tick))
	case i.unmarked:
		m.violate(MovedOnce, "%s skips %s, but does not mark it in every store", i.name, nameOf(i.tick))
	case settled && last.outcome != backends.Succeeded:
		m.violate(SkipsSecondStart, "%s skips %s, although the last run, %s, ended as %s", i.name, nameOf(i.tick), last.name, last.outcome)
	default:
		m.reach("moves: --apply skips a second start")
	}
}
