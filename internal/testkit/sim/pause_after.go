package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file generates and checks --pause-after. All runs of failingKey have the same limit and one
// slot.

const failingKey = "failing"

// failures adds runs that often fail or are killed. They arrive either together or one after
// another.
func (g *generator) failures() {
	limit, at := pick(g.Rand, 1, 2, 2, 3), g.moment()
	apart := pick(g.Rand, time.Millisecond, 2*time.Second, 8*time.Second)

	for range 4 + g.IntN(4) {
		r := Run{At: at, Host: g.host(), Key: failingKey, PauseAfter: limit, Job: g.upTo(time.Second), Fails: g.either()}
		r.Wait, r.Mishap = pick(g.Rand, 0, 20*time.Second), g.mishap()
		if g.IntN(4) == 0 {
			r.Job, r.Mishap = 3*time.Second, Mishap{Harm: pick(g.Rand, Kill, Kill, KillLockrun), After: g.upTo(2 * time.Second)}
		}

		g.add(r)
		at += apart
	}

	for range pick(g.Rand, 0, 0, 1, 2) {
		g.add(Command{At: g.moment() + g.upTo(5*apart), Key: failingKey, Verb: pick(g.Rand, Resume, Resume, Stop)})
	}
}

// failuresInTurn adds a job that fails on every other run, and must therefore never pause itself.
func (g *generator) failuresInTurn() {
	for n := range 4 {
		g.add(Run{At: g.from + time.Duration(n)*3*time.Second, Key: failingKey, PauseAfter: 2, Fails: n%2 == 0, Hooks: true})
	}
}

// checkPauseAfter checks that r did not start after enough consecutive failures to pause its key.
func (w *world) checkPauseAfter(r *run, rivals []*run) {
	if r.PauseAfter == 0 || r.outage {
		return
	}

	earlier := slices.DeleteFunc(slices.Clone(rivals), func(o *run) bool { return !o.started() || o.grantedAt > r.grantedAt })
	slices.SortFunc(earlier, func(a, b *run) int { return cmp.Compare(b.grantedAt, a.grantedAt) })

	failures, crashUndetected := 0, false
	for _, o := range earlier {
		switch {
		case o.outage, o.job.outcome == backends.Succeeded:
			return
		case o.job.outcome == backends.Stopped:
			continue
		}

		// A crash counts once its lease has expired by the store's clock.
		expiry := span{o.life.to + o.TTL, o.life.to + o.TTL + w.tolerance()}
		crashUndetected = crashUndetected || (w.setBack() > 0 && !o.released() && expiry.has(r.askedAt))

		failures++
		if failures < r.PauseAfter {
			continue
		}

		since := span{o.life.from, r.grantedAt}
		if !w.commanded(Resume, r.Key, since) {
			exemptions := []exemption{w.lostData(since, r.grantedAt), w.jumped(span{0, r.grantedAt}), w.pruned(since),
				exemptIf(crashUndetected, clockSetBack)}
			w.violateUnless(exemptions, PausesItself, "%s starts after %d runs without success, the first of them %s", r.name, failures, o.name)
		}
		return
	}
}

// mayCount reports whether the store may have counted r as a failure.
func (w *world) mayCount(r *run) bool {
	harmless := r.outcome == backends.Succeeded || r.outcome == backends.Stopped
	undisturbed := !r.faulted() && !w.disturbed(span{0, never})
	return r.sentAcquire && !(undisturbed && (harmless || !r.granted()))
}

// mayFindCrash reports whether an earlier lease of r's key may have ended without a record. r's
// --pause-after limit applies to such a crash.
func (w *world) mayFindCrash(r *run) bool {
	return slices.ContainsFunc(w.rivalsOf(r), func(o *run) bool { return o.sentAcquire && o.faulted() && !o.released() && o.life.from < r.life.to })
}

// maybeSelfPaused returns the periods in which --pause-after may have paused key.
func (w *world) maybeSelfPaused(key string) (all []span) {
	for _, last := range w.runs {
		if last.Key != key || last.PauseAfter == 0 || !(w.mayCount(last) || w.mayFindCrash(last)) {
			continue
		}

		count := 0
		for _, o := range w.runs {
			after := o.askedAt > last.life.to && o.granted() && !o.faulted()
			if o.Key == key && w.mayCount(o) && !after && !w.countRestarts(o, last) {
				count += 1 + o.lostGrants()
			}
		}
		if count < last.PauseAfter {
			continue
		}

		paused := span{last.life.from, never}
		for _, c := range w.commands {
			if w.surelyResumes(c, key) && last.releasedAt < c.life.from {
				paused.to = min(paused.to, c.life.to)
			}
		}
		all = append(all, paused)
	}

	return all
}

// countRestarts reports whether a success or a resume certainly reset the failure count between
// first and last.
func (w *world) countRestarts(first, last *run) bool {
	between := span{first.releasedAt, last.askedAt}
	if !first.released() || !last.granted() || last.faulted() || w.disturbed(span{0, never}) {
		return false
	}

	succeeds := func(o *run) bool {
		return o.Key == last.Key && o.outcome == backends.Succeeded && !o.faulted() && between.has(o.job.ran.from)
	}
	resumes := func(c *command) bool {
		return w.surelyResumes(c, last.Key) && between.has(c.life.from) && between.has(c.life.to) && c.resumed
	}
	return slices.ContainsFunc(w.runs, succeeds) || slices.ContainsFunc(w.commands, resumes)
}

func (w *world) surelyResumes(c *command, key string) bool {
	return c.Verb == Resume && !c.All && c.Key == key && c.succeeded() && w.lostData(c.life, never) == ""
}

func (w *world) mayHavePausedItself(key string, during span) bool {
	return slices.ContainsFunc(w.maybeSelfPaused(key), during.meets)
}

// liftSelfPause resumes a key that --pause-after may have paused. It starts a run first, because
// that run may discover a crash that reaches the limit, and repeats this because each store
// discovers the crash separately.
func (w *world) liftSelfPause(key string) {
	if !w.mayHavePausedItself(key, span{now(), never}) {
		return
	}

	for range w.plan.Stores {
		w.runToEnd(Run{Key: key})
		w.carryOut(Command{Verb: Resume, Key: key})
	}
}
