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
		m.checkPreview(i)
		m.observeInstall(i)
	}
	for _, c := range w.commands {
		if c.Verb == Status && c.succeeded() && !c.faulted() {
			m.checkNextStart(c)
			m.checkLeftBehind(c)
		}
	}
	w.checkSuccessRecords()

	if w.plan.OneFile {
		w.checkOneFile()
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

// succeededBefore reports whether the store had confirmed r's success before t.
func (r *run) succeededBefore(t time.Duration) bool {
	return r.outcome == backends.Succeeded && r.releasedAt < t
}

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
		if o.succeededBefore(r.earliestGrant()) {
			m.violate(MovedOnce, "%s starts %s, although %s has completed %s", r.name, r.RunID, o.name, o.RunID)
		}
		if o.job.ran.has(r.job.ran.from) {
			m.violateUnless([]exemption{m.overlapExemption(r, o)}, MovedOnce, "%s starts %s while %s runs %s", r.name, r.RunID, o.name, o.RunID)
		}
	}
	if r.Attempts > 0 && starts >= r.Attempts {
		m.violate(MovedOnce, "%s starts %s with --attempts %d, although that tick and its twins have had %d", r.name, r.RunID, r.Attempts, starts)
	}
}

// countsAsSuccess reports whether o had succeeded by the given time, or had rerun a tick that was
// marked as done because of a twin. A rerun does not remove that mark, whatever its outcome.
func (m moves) countsAsSuccess(o *run, by time.Duration) bool {
	if o.job.outcome == backends.Succeeded && o.job.ran.to <= by {
		return true
	}

	closed := func(r *run) bool { return r.sameRun(o) && r.outcome == backends.Done && r.life.from < o.life.from }
	return o.Rerun && o.mayHaveUsedAttempt(by) && slices.ContainsFunc(m.runs, closed)
}

// closedBefore reports whether o used an attempt on a tick that was refused as done before t. Such
// a tick refuses its twins even if o failed, and the schedule that succeeded has been displaced.
func (m moves) closedBefore(o *run, t time.Duration) bool {
	refused := func(r *run) bool { return r.sameRun(o) && r.outcome == backends.Done && r.refusedAt < t }
	return o.mayHaveUsedAttempt(t) && slices.ContainsFunc(m.runs, refused)
}

// checkDone checks that r was refused as done because its tick or a twin had succeeded. An earlier
// run may have found that twin, and marked the tick.
func (m moves) checkDone(r *run) {
	var causes []*run
	for _, o := range m.runs {
		// Only an earlier refusal counts, so the first one always needs a success.
		closed := !o.sameRun(r) && m.closedBefore(o, r.refusedAt)

		found := func(by *run) bool {
			return by.sameRun(r) && by.life.from <= r.refusedAt && (closed || m.countsAsSuccess(o, by.acquiring().to+longestDelay)) && m.mayRepeat(by, o)
		}
		if slices.ContainsFunc(m.runs, found) {
			causes = append(causes, o)
		}
	}

	if len(causes) == 0 || r.Rerun {
		m.violate(PeriodRuns, "%s is refused as done, but neither %s nor a twin has succeeded", r.name, r.RunID)
		return
	}

	if !slices.ContainsFunc(causes, r.sameRun) {
		m.observeRefusal(r, causes[0], "has succeeded")
		m.checkMark(r)
	}
}

// checkMark checks that r, whose twin has succeeded, left its tick done. Only the first run that is
// refused must mark every store, because a later run may just see an existing mark. After a fault,
// that mark need not be in the main store.
func (m moves) checkMark(r *run) {
	earlier := slices.DeleteFunc(slices.Clone(m.runs), func(o *run) bool { return o == r || !o.sameRun(r) || o.life.from > r.life.to })
	if r.faulted() || (len(m.plan.Stores) > 1 && slices.ContainsFunc(earlier, (*run).faulted)) {
		return
	}

	for index := range m.plan.Stores {
		if (index == 0 || len(earlier) == 0) && !m.isDoneIn(index, r) {
			m.violate(MovedOnce, "%s does not mark its own tick as done in store %d", r.name, index)
		}
	}
}

// checkSkipped checks that r was skipped because of a pause, a busy key, or the attempts of its
// tick and that tick's twins.
func (m moves) checkSkipped(r *run) {
	var causes []*run
	used, twinRuns := 0, false

	for _, o := range m.runs {
		if !o.mayHaveUsedAttempt(r.refusedAt) || (o.RunID != "" && !m.mayRepeat(r, o)) {
			continue
		}

		causes, used = append(causes, o), used+1
		if o.faulted() { // each of its requests may have been granted
			used += len(o.acquireTimes)
		}
		twinRuns = twinRuns || m.holding(o).meets(r.acquiring())
	}

	switch {
	case m.inTheWay(r), m.mayBeOutdated(r, m.runs):
	case r.obeysTwins() && used >= r.Attempts, twinRuns:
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

// before returns everything that the key may have remembered when i began.
func (m moves) before(i *install) []remembered { return m.eras[slices.Index(m.installs, i)].possible }

func (m moves) resultsOf(i *install) (all []transition) {
	for _, known := range m.before(i) {
		all = append(all, m.transitions(known, i)...)
	}
	return all
}

// checkPreview checks that i announced the move that it recorded.
func (m moves) checkPreview(i *install) {
	if !i.previewed {
		return
	}

	move := i.preview[defaultKey]
	results := slices.DeleteFunc(m.resultsOf(i), func(t transition) bool { return t.from != move.From.Schedule })
	if len(results) == 0 {
		m.violate(TruePreview, "%s announces a move from %q, but the possible results are %q", i.name, move.From.Schedule, m.resultsOf(i))
		return
	}
	if move.From.Schedule == "" {
		return
	}

	last, orNone := m.lastFinished(i)
	if i.From == "" && !slices.ContainsFunc(last, func(r *run) bool { return r.name == move.Holder }) {
		m.violate(TruePreview, "%s names %q as the holder of the last run", i.name, move.Holder)
	}

	if orNone || len(last) > 1 { // the last run is uncertain
		last = []*run{nil}
	}
	m.checkSkip(i, results, last[0])
}

// checkSkip checks that i, which records a move with one of results, skipped the next tick exactly
// if both a twin and the key's last run had succeeded. last is nil if that run is uncertain.
func (m moves) checkSkip(i *install, results []transition, last *run) {
	next, skipped := scheduledTick{i.To, calendarOf(i.To).next(i.At)}, i.preview[defaultKey].Skipped

	var twinSucceeded answer
	var sureTwins []*run
	for _, o := range m.runs {
		joins := func(t transition) bool { return t.joins(next, o.tick()) }
		mayJoin := func(t transition) bool { return t.hasTwinAt(next, o.tick().at) }

		if o.succeededBefore(i.life.from) && every(results, joins) {
			twinSucceeded.surely, sureTwins = true, append(sureTwins, o)
		}
		done := m.countsAsSuccess(o, i.life.to) || m.closedBefore(o, i.life.to)
		twinSucceeded.maybe = twinSucceeded.maybe || (done && slices.ContainsFunc(results, mayJoin))
	}

	switch {
	case !skipped.IsZero() && (skipped.Sub(epoch) != next.at || !twinSucceeded.maybe || i.Attempts == 0):
		m.violate(TruePreview, "%s skips %v, which is not the next tick or has no successful twin", i.name, skipped)
	case last == nil, i.Attempts == 0:
	case !skipped.IsZero() && last.outcome != backends.Succeeded:
		m.violate(TruePreview, "%s skips %v, although the last run, %s, ended as %s", i.name, skipped, last.name, last.outcome)
	case !skipped.IsZero():
		m.reachAll(map[string]bool{"--apply skips a second start": true, "a new line's start is skipped": i.From == ""})
	case twinSucceeded.surely && last.outcome == backends.Succeeded:
		exemptions := []exemption{exemptIf(every(sureTwins, m.rerunsOtherSchedule), sharedTick)}
		m.violateUnless(exemptions, TruePreview, "%s does not skip %s, although its twin has succeeded", i.name, nameOf(next.at))
	case twinSucceeded.surely:
		m.reach("moves: a failure keeps --apply from skipping")
	}
}

// rerunsOtherSchedule reports whether r reran a tick that had succeeded on another schedule.
func (m moves) rerunsOtherSchedule(r *run) bool {
	isFirst := func(o *run) bool { return o.sameRun(r) && o.Schedule != r.Schedule && o.succeededBefore(r.grantedAt) }
	return r.Rerun && slices.ContainsFunc(m.runs, isFirst)
}
