package sim

import (
	"cmp"
	"slices"
	"time"
)

// This file has the judge's excuses. Each needs a fault or a command of the plan that can have done this very harm, and
// ends when that can no longer act. See also exemptions_lease.go and exemptions_loss.go.

// limit is an exception that the manual states. "" is none.
type limit string

// Most are under Limits in docs/design.md.
const (
	frozenHost       limit = "a frozen host"
	clockJump        limit = "the store's clock jumps forward"
	clockSetBack     limit = "the store's clock is set back"
	dataLoss         limit = "data loss"
	unlocked         limit = "lockrun unlock"
	onLost           limit = "--on-lost continue"
	onUnavailable    limit = "--on-unavailable"
	forgotten        limit = "lockrun forget"
	idleKey          limit = "lockrun prune --idle"
	retention        limit = "the retention is over"
	cutOff           limit = "a host dies or is cut off alone before its report"
	reportEnded      limit = "the time for a report is over"
	rejectedPassword limit = "a password is rejected until the lease expires"
	oldHost          limit = "a host of 0.2.0" // see CHANGELOG.md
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

// markLimits are the reasons why the stores may not know at some time in during how a run has ended.
func (w *world) markLimits(r *run, during span) []limit {
	return []limit{w.markRemoved(r, during.to), w.lostMark(r, during)}
}

// markRemoved applies if the mark of the run's id may have been removed on purpose until that time.
func (w *world) markRemoved(r *run, at time.Duration) limit {
	return cmp.Or(w.forgot(r.Key, r.RunID, span{r.askedAt, at}), limitIf(at-r.life.from > doneAge-day, retention))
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
