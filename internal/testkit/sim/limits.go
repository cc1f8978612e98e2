package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file has the judge's excuses. Each needs a fault or a command of the plan that can have done this very harm.

// limit is an exception that the manual states. "" is none.
type limit string

// Most are under Limits in docs/design.md.
const (
	frozenHost    limit = "a frozen host"
	clockJump     limit = "the store's clock jumps forward"
	clockSetBack  limit = "the store's clock is set back"
	dataLoss      limit = "data loss"
	unlocked      limit = "lockrun unlock"
	onLost        limit = "--on-lost continue"
	onUnavailable limit = "--on-unavailable"
	forgotten     limit = "lockrun forget"
	idleKey       limit = "lockrun prune --idle"
	retention     limit = "the retention is over"
	cutOff        limit = "a host dies or is cut off alone before its report"
	reportEnded   limit = "the time for a report is over"
	oldHost       limit = "a host of 0.2.0" // see CHANGELOG.md
)

// violateUnless reports a violation if none of the limits applies.
func (w *world) violateUnless(limits []limit, rule Rule, format string, args ...any) {
	if excuse := firstOf(limits); excuse != "" {
		w.reach("excused: " + string(excuse))
		return
	}

	w.violate(rule, format, args...)
}

// firstOf returns the first limit that applies.
func firstOf(limits []limit) limit {
	for _, l := range limits {
		if l != "" {
			return l
		}
	}
	return ""
}

func limitIf(applies bool, l limit) limit {
	if applies {
		return l
	}
	return ""
}

// leaseLimits are the reasons why the job of a run may be without its lease at that time, in any of its stores.
func (w *world) leaseLimits(r *run, at time.Duration) (limits []limit) {
	for i, s := range w.plan.Stores {
		if s.Role != storeset.Record {
			limits = append(limits, w.leaseLimitsIn(i, r, at)...)
		}
	}
	return limits
}

// leaseLimitsIn is leaseLimits for one store of the plan.
func (w *world) leaseLimitsIn(store int, r *run, at time.Duration) []limit {
	held := span{r.askedAt, at}
	loses := func(o Outage) bool { return o.Store == store && o.Loses > 0 && held.meets(span{o.At, o.At}) }

	return append(w.earlyEnds(store, r, at), limitIf(slices.ContainsFunc(w.outages, loses), dataLoss))
}

// earlyEnds are the limits of a lease for which a store that remembers everything would still call it over.
func (w *world) earlyEnds(store int, r *run, at time.Duration) []limit {
	frozen := r.mishap.Harm == FreezeHost && r.frozen.longer(time.Millisecond).has(at) // its guard kills the job at the thaw

	return []limit{limitIf(frozen, frozenHost), limitIf(r.Continues && r.troubledAt+r.TTL/2 < at && r.job.ran.has(at), onLost),
		w.broken(r, at), w.jumpedPast(store, r, at)}
}

// broken applies if an operator may have unlocked the run's lease until that time.
func (w *world) broken(r *run, until time.Duration) limit {
	return limitIf(w.commandedAny(Unlock, r, span{r.askedAt, until}), unlocked)
}

// goneBeforeStart applies if the run's lease may have been unlocked or lost between its grant and the start of its job. Another
// run can then do the same work first.
func (w *world) goneBeforeStart(r *run) limit {
	start := r.job.ran.from
	return cmp.Or(w.broken(r, start), w.lostData(span{r.askedAt, r.grantedAt}, start))
}

// jumpedPast applies if a forward step of a store's clock may have ended the run's lease until that time.
//
// Each answer tells a holder the store's time. So it has made up for a step by the time it gets its lease, or else at its
// next heartbeat. A step does harm only if it skips that heartbeat, or if a fault keeps the holder from seeing it.
func (w *world) jumpedPast(store int, r *run, until time.Duration) limit {
	written := r.grantedAt - max(w.plan.Stores[0].Latency, time.Millisecond)
	if len(w.plan.Stores) > 1 {
		written = r.grantedAt - w.reaction()
	}

	var skipped time.Duration
	for _, c := range w.clockSteps {
		if c.Store != store || c.By <= 0 || c.At < r.sinceOpened().from || c.At > until {
			continue
		}
		if c.At >= written {
			skipped += c.By
		}

		skipsHeartbeat := skipped > 0 && skipped >= r.TTL-r.heartbeat()-w.tolerance()
		hindered := r.troubledDuring(span{c.At - longestDelay, max(c.At, r.grantedAt) + r.heartbeat() + w.reaction()})
		tooSmallToSee := c.By <= w.tolerance()+100*time.Millisecond && r.troubled()
		if skipsHeartbeat || hindered || tooSmallToSee {
			return clockJump
		}
	}
	return ""
}

// jumped applies if any store's clock was set forward during that time.
func (w *world) jumped(during span) limit {
	return limitIf(w.setForward(during) > 0, clockJump)
}

// setForward is how far clocks were set forward during that time. Everything that expires may end so much sooner.
func (w *world) setForward(during span) (sum time.Duration) {
	for _, c := range w.clockSteps {
		if during.has(c.At) {
			sum += max(0, c.By)
		}
	}
	return sum
}

// setBack is how far clocks were set back in all. Everything that expires may last so much longer.
func (w *world) setBack() (sum time.Duration) {
	for _, c := range w.clockSteps {
		sum += max(0, -c.By)
	}
	return sum
}

// markLimits are the reasons why the stores may no longer know at that time how a run has ended.
func (w *world) markLimits(r *run, at time.Duration) []limit {
	return []limit{
		w.forgot(r.Key, r.RunID, span{r.askedAt, at}),
		w.lostData(r.life, at),
		w.lostCopies(span{r.life.from, at}),
		limitIf(at-r.life.from > doneAge-day, retention),
	}
}

// lostData applies if a store has lost writes that were made at some time in made, and did so before until.
func (w *world) lostData(made span, until time.Duration) limit {
	return limitIf(slices.ContainsFunc(w.outages, func(o Outage) bool {
		return o.Loses > 0 && o.At <= until && made.meets(span{o.At - o.Loses, o.At})
	}), dataLoss)
}

// lostCopies applies if a store has lost writes during that time, in the middle of a prune. That may have copied done-marks
// before the loss, and removed the originals after it.
func (w *world) lostCopies(during span) limit {
	return limitIf(slices.ContainsFunc(w.outages, func(o Outage) bool {
		prunes := func(c *command) bool { return c.Verb == Prune && c.effect().has(o.At) }
		return o.Loses > 0 && during.has(o.At) && slices.ContainsFunc(w.commands, prunes)
	}), dataLoss)
}

// lostDataAndTime applies if a token may have been given twice.
func (w *world) lostDataAndTime() limit {
	return limitIf(w.setBack() > 0 && w.lostData(span{0, never}, never) != "", dataLoss)
}

// commanded reports whether a command for the key may have taken effect during that time.
func (w *world) commanded(verb Verb, key string, during span) bool {
	return slices.ContainsFunc(w.commands, func(c *command) bool {
		return c.Verb == verb && c.Key == key && c.effect().meets(during)
	})
}

// commandedAny is commanded for any key of the run.
func (w *world) commandedAny(verb Verb, r *run, during span) bool {
	return slices.ContainsFunc(r.keyNames(), func(key string) bool { return w.commanded(verb, key, during) })
}

// forgot applies if the key may have been forgotten during that time, or else this run id.
func (w *world) forgot(key, runID string, during span) limit {
	return limitIf(slices.ContainsFunc(w.commands, func(c *command) bool {
		return c.Verb == Forget && c.Key == key && (c.RunID == "" || c.RunID == runID) && c.effect().meets(during)
	}), forgotten)
}

// pruned applies if a key without a done-mark may have been removed as idle during that time.
func (w *world) pruned(during span) limit {
	return limitIf(slices.ContainsFunc(w.commands, func(c *command) bool {
		return c.Verb == Prune && c.For > 0 && c.effect().meets(during)
	}), idleKey)
}

// oldWrote applies if an old host may have written to the key during that time, and so dropped the note about its queue.
func (w *world) oldWrote(key string, during span) limit {
	return limitIf(slices.ContainsFunc(w.runs, func(r *run) bool {
		return r.Old && r.Key == key && r.life.longer(longestDelay).meets(during)
	}), oldHost)
}
