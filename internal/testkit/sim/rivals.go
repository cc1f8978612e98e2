package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks what happens if another run is granted a key that a run still holds: the overlap
// ends within about a minute, and the earlier run reports a duplicate.

// overlapLimit is how long the manual allows a holder to overlook a rival.
const overlapLimit = time.Minute

func (g *generator) crowdOrLostLease() {
	if g.plan.Seed/kindsOfPlans%3 == 1 {
		g.lostLease()
	} else {
		g.crowd()
	}
}

// lostLease adds a job with a long TTL whose lease the store loses or an operator unlocks, and runs
// that may or may not be its rivals.
func (g *generator) lostLease() {
	run := func(at time.Duration) Run {
		r := Run{At: at, Host: g.host(), TTL: pick(g.Rand, 4*time.Minute, 10*time.Minute), Job: g.upTo(pick(g.Rand, time.Second, 3*time.Minute)),
			RunID: pick(g.Rand, "", "x", "x", "y"), Hooks: true, Fails: g.uses("fails"), Stubborn: g.uses("stubborn")}
		if g.uses("slots") {
			r.Slots = 3
		}
		if g.uses("with") {
			r.With = pick(g.Rand, "web", "web=3")
			r.Key = pick(g.Rand, "", "job")
		}
		return r
	}

	holder := run(g.moment())
	holder.Job, holder.Continues = time.Minute+g.upTo(2*time.Minute), g.uses("continues")
	g.add(holder)

	lostAt := holder.At + time.Second + g.upTo(20*time.Second)
	if g.IntN(5) == 0 {
		g.add(Command{At: lostAt, Verb: Unlock, Key: holder.Key})
	} else {
		g.add(Outage{At: lostAt, For: time.Millisecond, Loses: lostAt})
	}

	if g.either() { // a run that outlasts the holder's next read
		next := run(lostAt + g.upTo(10*time.Second))
		next.Job = 100 * time.Second
		g.add(next)
	}
	for range g.IntN(3) {
		g.add(run(lostAt + g.upTo(pick(g.Rand, 10*time.Second, holder.Job+time.Minute))))
	}
}

// excludes reports whether r's lease should have kept the later run o from starting.
func (r *run) excludes(o *run) bool { return r.Slots == 1 || r.sameRun(o) }

// overlapsSurely reports whether o is a rival that was granted r's key in the main store while r's
// job was running, and at a time that the store's clock can tell from r's grant.
func (w *world) overlapsSurely(r, o *run) bool {
	later := o.earliestGrant() > r.grantedAt+w.tolerance()
	during := o.grantedAt + w.tolerance()

	return later && r.excludes(o) && o.started() && !r.outage && !o.outage && r.job.ran.has(during)
}

// overlooks applies if r may not have recognized o as its rival.
func (w *world) overlooks(r, o *run) exemption {
	return cmp.Or(r.outlives(o.grantedAt+w.tolerance()), exemptIf(w.setBack() > 0, clockSetBack))
}

// checkRivals checks that a rival ends r's job promptly, and that nothing else ends it before its
// first heartbeat.
func (w *world) checkRivals(r *run) {
	mayHaveRival := false

	for _, part := range r.parts() {
		for _, o := range w.rivalsOf(part) {
			mayHaveRival = mayHaveRival || (w.mayBeRival(part, o) && o.life.from < r.job.ran.to)
			if !r.Continues && w.overlapsSurely(part, o) {
				w.checkOverlapEnds(r, o, w.overlooks(part, o))
			}
		}
	}

	stoppedEarly := r.job.cause == backends.Lost && r.job.ran.to < r.askedAt+r.heartbeat() && r.heartbeat() > overlapLimit
	if stoppedEarly && !mayHaveRival && w.maybeUnlocked(r, r.job.ran.to) == "" {
		w.violate(UndisturbedRun, "%s has no rival, but is stopped before its first heartbeat", r.name)
	}
}

func (w *world) checkOverlapEnds(r, o *run, overlooked exemption) {
	due := o.grantedAt + overlapLimit + requestTimeout + w.reaction() + r.grace()
	period := span{o.askedAt, due}

	hindered := r.faultedDuring(period) || r.frozen.meets(period) || w.disturbed(period)
	if hindered || !o.job.ran.has(due) {
		return
	}

	exemptions := []exemption{overlooked, o.outlives(due), exemptIf(w.commandedAny(Unlock, o, period), unlocked)}
	if firstOf(exemptions) == "" && r.heartbeat() > overlapLimit {
		w.reach("a rival outlasts a minute")
	}
	if r.job.ran.has(due) {
		w.violateUnless(exemptions, EndsOverlap, "%s still runs at %v, but %s was granted its key at %v", r.name, due, o.name, o.grantedAt)
	}
}

// mayBeRival reports whether the store may regard o as a rival of r. After a fault, a lease whose
// job never started can look like any other.
func (w *world) mayBeRival(r, o *run) bool {
	unclear := o.faulted() || w.disturbed(o.life)
	unnamed := o.Schedule != "" && r.RunID != ""

	return o.sentAcquire && (o.started() || unclear) && (r.excludes(o) || (unclear && unnamed)) && o.life.longer(longestDelay).to > r.life.from
}

// checkDuplicate checks that r reports a duplicate if it surely had one, and only if it may have
// had one.
func (w *world) checkDuplicate(r *run, rivals []*run) {
	if r.duplicate {
		w.reach("a duplicate is reported")
		if r.Continues || !slices.ContainsFunc(rivals, func(o *run) bool { return w.mayDuplicate(r, o) }) {
			w.violateUnless(w.duplicateExemptions(r, rivals), TellsDuplicates, "%s reports a duplicate, but had none", r.name)
		}
		return
	}

	for _, o := range rivals {
		w.checkMissedDuplicate(r, o, rivals)
	}
}

// checkStoredDuplicate checks that the history agrees with what r reported to its hooks, because
// the job's health depends on the history.
func (w *world) checkStoredDuplicate(r *run, rec backends.Record) {
	stored := strings.Contains(rec.Reason, "duplicate")
	if r.released() && !r.killed() && !r.Script && len(w.plan.Stores) == 1 && stored != r.duplicate {
		w.violateUnless([]exemption{w.lostData(span{r.job.ran.to, never}, never)}, TellsDuplicates,
			"%s reports a duplicate: %t, but its record has the reason %q", r.name, r.duplicate, rec.Reason)
	}
}

// mayFollow reports whether the store may regard o as a rival that was granted the key after r.
func (w *world) mayFollow(r, o *run) bool {
	surelyEarlier := o.granted() && !o.faulted() && o.grantedAt < r.earliestGrant() && w.setBack() == 0 && w.blur() == 0
	return w.mayBeRival(r, o) && !surelyEarlier
}

// mayPrecedeEnd reports whether the store may date o's grant before the end of r's job.
func (w *world) mayPrecedeEnd(r, o *run) bool {
	ended := r.job.ran.to
	if r.frozen.has(ended) { // lockrun cannot know when the job ended
		ended = r.frozen.to
	}
	return o.earliestGrant() < ended+w.tolerance()+w.setForward(r.life)
}

func (w *world) mayDuplicate(r, o *run) bool {
	endedEarly := w.lostData(r.life, r.life.to) != "" || w.jumped(r.life) != ""
	repeats := r.job.outcome == backends.Succeeded && r.RunID != "" && (r.sameRun(o) || !o.granted()) && o.earliestGrant() < r.life.to

	return w.mayFollow(r, o) && (repeats || (endedEarly && w.mayPrecedeEnd(r, o)))
}

// duplicateExemptions returns the reasons why r may report an overlap as a duplicate although the
// store did not lose r's lease.
func (w *world) duplicateExemptions(r *run, rivals []*run) (all []exemption) {
	for _, o := range rivals {
		if r.Continues || !w.mayFollow(r, o) || !w.mayPrecedeEnd(r, o) {
			continue
		}

		// Without its record, an unlock cannot be told from data loss.
		if w.maybeUnlocked(r, r.life.to) != "" {
			all = append(all, exemptIf(w.plan.Keep != 0, retention), w.forgot(r.Key, "", r.life), w.pruned(r.life))
		}

		// If the store loses o's lease and its clock is set back, r can have the lower token although
		// it came later.
		looksEarlier := w.setBack() > 0 && o.life.from < r.life.from && w.lostData(o.life, r.grantedAt) != ""
		all = append(all, exemptIf(looksEarlier, clockSetBack))
	}
	return all
}

// checkMissedDuplicate checks that o was no duplicate of r, which reported none.
func (w *world) checkMissedDuplicate(r, o *run, rivals []*run) {
	if !r.released() || r.Continues || o.whole != nil {
		return
	}

	repeats := r.job.outcome == backends.Succeeded && r.sameRun(o) && o.started() && !r.outage && !o.outage &&
		o.earliestGrant() > r.grantedAt+w.tolerance() && o.grantedAt < w.earliestReport(r)
	if !repeats && !w.overlapsSurely(r, o) {
		return
	}

	// According to the manual, only the key's latest records are examined.
	const examined = 5
	meanwhile := slices.DeleteFunc(slices.Clone(rivals), func(other *run) bool { return !other.life.meets(span{o.life.from, r.life.to}) })

	exemptions := []exemption{w.maybeUnlocked(r, r.life.to), w.lostWrites(o.process, r.life.to), w.forgot(r.Key, r.RunID, r.life), w.pruned(r.life),
		exemptIf(w.plan.Keep != 0, retention), exemptIf(len(meanwhile) > examined, latestRecords)}
	if !repeats {
		exemptions = append(exemptions, w.overlooks(r, o), w.jumped(r.life))
	}
	w.violateUnless(exemptions, TellsDuplicates, "%s does not report that %s was its duplicate", r.name, o.name)
}

// earliestReport returns the time of r's first write to a key's document after its job ended, or 0.
func (w *world) earliestReport(r *run) time.Duration {
	var changes []change
	for _, s := range w.servers {
		changes = append(changes, s.journal...)
	}
	for _, u := range w.undone {
		changes = append(changes, u.change)
	}

	first := never
	for _, c := range changes {
		if c.by == r.process && c.at >= r.job.ran.to && strings.HasPrefix(c.before.Name, ofKeys+"/") {
			first = min(first, c.at)
		}
	}
	if first == never {
		return 0
	}
	return first
}
