package sim

import (
	"slices"
	"strings"
	"time"
)

// covers reports whether the pause or resume command c applies to key.
func (c *command) covers(key string) bool {
	if c.All {
		return strings.HasPrefix(key, c.Prefix)
	}
	return c.Key == key
}

func (c *command) sameScope(o *command) bool {
	return c.All == o.All && c.Prefix == o.Prefix && c.Key == o.Key
}

// lifts reports whether c may end pause early. Pauses with different scopes end independently.
func (c *command) lifts(pause *command, key string) bool {
	switch c.Verb {
	case Resume, Pause:
		return c != pause && c.sameScope(pause)
	case Forget:
		return !pause.All && c.Key == key && c.RunID == ""
	}
	return false
}

// surelyPaused returns the period in which pause was certainly in force for key, even if the store
// lost it.
func (w *world) surelyPaused(pause *command, key string) span {
	if pause.Verb != Pause || !pause.succeeded() || !pause.covers(key) {
		return span{never, never}
	}

	s := span{pause.life.to, never}
	if pause.For > 0 {
		s.to = pause.life.from + pause.For - pause.For/500 - w.tolerance() - w.setForward(span{pause.life.from, never})
	}

	for _, c := range w.commands {
		if c.lifts(pause, key) && c.effect().to >= pause.life.from {
			s.to = min(s.to, c.effect().from)
		}
	}
	return s
}

// maybePaused returns the period in which pause may have been in force for key.
func (w *world) maybePaused(pause *command, key string) span {
	if pause.Verb != Pause || !pause.covers(key) {
		return span{never, never}
	}

	s := span{pause.life.from, never}
	if pause.For > 0 {
		s.to = pause.effect().to + pause.For + pause.For/500 + w.tolerance()
	}

	for _, c := range w.commands {
		same := c.Verb == Resume && c.sameScope(pause)
		if same && c.succeeded() && c.life.from > pause.effect().to && w.lostData(c.life, never) == "" {
			s.to = min(s.to, c.life.to)
		}
	}
	return s
}

// checkPauses checks that r did not get its lease during a pause.
func (w *world) checkPauses(r *run) {
	granting := span{r.earliestGrant(), r.grantedAt}

	for _, c := range w.commands {
		if paused := w.surelyPaused(c, r.Key); paused.has(granting.from) && paused.has(granting.to) && !c.spares(r) {
			exemptions := []exemption{
				w.lostWrites(c.process, r.grantedAt),
				w.missedPause(c, r),
			}
			w.violateUnless(exemptions, PausesHold, "%s starts during the pause of %s", r.name, c.name)
		}
	}
}

// mustHaveListed reports whether pause listed key in its output, or should have because the key
// existed in the main store.
func (w *world) mustHaveListed(pause *command, key string) bool {
	return slices.Contains(pause.keys, key) || slices.ContainsFunc(w.runs, func(r *run) bool {
		since := span{r.life.from, pause.life.to}
		removed := firstOf([]exemption{w.forgot(key, "", since), w.pruned(since), w.lostData(since, since.to)})

		return r.Key == key && !r.outage && r.releasedAt < pause.life.from && removed == ""
	})
}

// checkIdle checks that prune --idle removed all unused keys. A bulk pause does not count as a use.
func (w *world) checkIdle(prune *command) {
	if prune.Verb != Prune || prune.For == 0 || !prune.succeeded() || prune.faulted() || w.disturbed(span{0, prune.life.to}) {
		return
	}

	lately := span{prune.life.from - prune.For - w.tolerance(), prune.life.to}
	for _, key := range w.keys() {
		known, used := false, w.mayBePaused(key, prune.life)
		for _, r := range w.runs {
			if r.Key == key && r.life.from < lately.to {
				known = known || r.released()
				used = used || r.RunID != "" || r.faulted() || r.life.longer(r.Hold+r.Delay).meets(lately)
			}
		}
		for _, c := range w.commands {
			used = used || (c != prune && !c.All && c.life.from < lately.to && (c.Key == key || c.Verb == Prune))
		}

		for _, d := range w.drains { // a drain writes to every key
			used = used || d.effect().meets(prune.life)
		}

		if known && !used && !slices.Contains(prune.keys, key) {
			w.violate(Bounded, "%s does not remove the idle key %q", prune.name, key)
		}
	}
}

func (w *world) mayBePaused(key string, during span) bool {
	return w.mayHavePausedItself(key, during) ||
		slices.ContainsFunc(w.commands, func(c *command) bool { return w.maybePaused(c, key).meets(during) })
}

// liftPauses resumes every pause that may still be in force.
func (w *world) liftPauses() {
	for _, c := range slices.Clone(w.commands) {
		if c.Verb == Pause && w.maybePausedOn(c.host, c, c.Key+c.Prefix).to > now() {
			resume := w.startCommand(Command{Verb: Resume, Host: c.Host, Key: c.Key, All: c.All, Prefix: c.Prefix})
			w.run(now()+time.Minute, func() bool { return resume.dead })
		}
	}
}
