package sim

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// This file checks that lockrun unlock keeps a key blocked while a live holder's job stops, and no
// longer.

// generateUnlock returns a plan in which an operator unlocks a job that other runs are waiting for.
// Its heartbeats are rare, so only the unlock can notify the holder.
func generateUnlock(seed uint64) Plan {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 4)), odds: map[string]int{}, plan: Plan{Seed: seed}}
	for range pick(g.Rand, 1, 1, 2) {
		g.plan.Stores = append(g.plan.Stores, g.store())
	}

	line := Run{TTL: 10 * time.Minute, Grace: pick(g.Rand, 0, 2*time.Second, 50*time.Second), Slots: pick(g.Rand, 0, 0, 2),
		RunID: pick(g.Rand, "", "x"), With: pick(g.Rand, "", "", "web")}

	holder := line
	holder.Job, holder.Stubborn = 2*time.Minute, g.either()
	unlock := Command{At: 5*time.Second + g.upTo(5*time.Second), Verb: Unlock, Key: pick(g.Rand, "", line.With)}
	switch g.IntN(6) {
	case 0:
		holder.Mishap = Mishap{Harm: Kill, After: unlock.At - time.Second + g.upTo(2*time.Second)}
	case 1:
		unlock.Mishap = Mishap{Harm: Kill, After: 3 * time.Second}
	}
	g.add(holder)

	for _, host := range []string{"b", "c"}[g.IntN(2):] {
		r := line
		r.At, r.Host, r.Job, r.Wait = 3*time.Second+g.upTo(10*time.Second), host, time.Second, pick(g.Rand, 0, 3*time.Minute, 3*time.Minute)
		g.add(r)
	}

	g.add(unlock)
	if g.IntN(4) == 0 {
		g.add(Command{At: unlock.At + g.upTo(5*time.Second), Verb: Unlock, Key: unlock.Key})
	}

	slices.SortStableFunc(g.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return g.plan
}

// unlockDelay returns the manual's time for which an unlock of r can block a key.
func (w *world) unlockDelay(r *run) time.Duration {
	return w.billed(5*time.Second, 30*time.Second) + r.grace() + 5*time.Second
}

// unlockedUntil returns the latest time until which an unlock may keep r's slot blocked, or 0.
func (w *world) unlockedUntil(r *run) (until time.Duration) {
	r = cmp.Or(r.whole, r)
	if r.Script || !r.sentAcquire {
		return 0
	}

	for _, c := range w.commands {
		if c.Verb != Unlock || !slices.Contains(r.keyNames(), c.Key) {
			continue
		}

		mayRestore := w.lostData(c.life, never) != "" || w.lostData(r.life, never) != ""
		switch {
		case c.faulted() && c.life.to > r.life.from, mayRestore && slices.Contains(c.broken, r.name):
			until = max(until, c.effect().to+w.unlockDelay(r)+w.tolerance())
		case slices.Contains(c.broken, r.name) && r.faulted(): // otherwise r frees its own slots
			until = max(until, c.life.to)
		}
	}
	return until
}

// checkUnlock checks what happens to the jobs that were running when c unlocked their key.
func (w *world) checkUnlock(c *command) {
	if c.Verb != Unlock || w.disturbed(span{0, never}) {
		return
	}

	// A command that is killed during its wait has already notified the holder.
	interrupted := c.mishap.Harm == Kill && c.mishap.Flaky == 0 && c.firstFaultAt > c.brokenAt
	if c.faulted() && !interrupted {
		return
	}

	for _, r := range w.runs {
		listens := !r.Script && !r.Continues && !r.faulted() && !r.outage
		if !listens || !slices.Contains(c.broken, r.name) || !r.job.ran.has(c.life.from) {
			continue
		}

		w.reach("a running job is unlocked")
		for _, part := range r.parts() {
			w.checkUnlockedJob(c, r, part)
		}

		const poll = time.Second
		switch {
		case interrupted:
		case r.job.ran.to > c.life.to:
			w.violateUnless(w.unlockExemptions(c, r), UnlockWaits, "%s returns while the job of %s is running", c.name, r.name)
		case c.life.to > w.lastReport(c)+poll+2*w.reaction():
			exemptions := append(w.unlockExemptions(c, r), exemptIf(w.plan.Keep != 0, retention), w.forgot(r.Key, "", c.life), w.pruned(c.life))
			w.violateUnless(exemptions, UnlockWaits, "%s returns at %v, but %s ended at %v", c.name, c.life.to, r.name, r.life.to)
		}

		if r.job.ran.has(c.brokenAt) && r.outcome != backends.Lost {
			w.violateUnless(w.unlockExemptions(c, r), UnlockWaits, "%s is unlocked, but ends as %s", r.name, r.outcome)
		}
		if errors.Is(r.loss, backends.ErrLost) && !r.blamesUnlock() {
			w.violateUnless(w.unlockExemptions(c, r), TellsUnlock, "%s is unlocked, but would leave its workers running", r.name)
		}
	}
}

// blamesUnlock reports whether r's job was told that an operator had broken its lease.
func (r *run) blamesUnlock() bool { return errors.As(r.loss, new(*core.BrokenError)) }

// checkBlamedUnlocks checks that no other loss of a lease ends a job's workers.
func (w *world) checkBlamedUnlocks() {
	for _, r := range w.runs {
		if r.blamesUnlock() && len(w.unlocks(r, r.lossAt)) == 0 {
			w.violate(TellsUnlock, "%s would end its workers, but nobody has unlocked it", r.name)
		}
	}
}

// lastReport returns when all holders that c unlocked had reported their job's end, or a time after
// c if one may not have.
func (w *world) lastReport(c *command) time.Duration {
	last := c.brokenAt
	for _, r := range w.runs {
		switch {
		case !slices.Contains(c.broken, r.name):
		case r.faulted() || r.grantedAt > c.life.from:
			return c.life.to
		default:
			last = max(last, r.life.to)
		}
	}
	return last
}

// checkUnlockedJob checks that no run took the key of part, one of r's leases, while r's job was
// stopping.
func (w *world) checkUnlockedJob(c *command, r, part *run) {
	for _, o := range w.rivalsOf(part) {
		start := o.job.ran.from
		if o.started() && o.askedAt > c.life.from && r.job.ran.has(start) && part.clashes(o) && !o.outage {
			w.violateUnless(w.unlockExemptions(c, r), UnlockWaits, "%s starts while the unlocked job of %s is running", o.name, r.name)
		}
	}
}

// unlockExemptions returns the reasons why c may have been unable to notify r.
func (w *world) unlockExemptions(c *command, r *run) []exemption {
	failedToo := func(other *command) bool {
		return other != c && other.Verb == Unlock && other.faulted() && other.mishap.Harm != Kill && other.life.from < r.life.to
	}
	return []exemption{exemptIf(slices.ContainsFunc(w.commands, failedToo), unlocked)}
}
