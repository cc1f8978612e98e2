package sim

import (
	"slices"
	"strings"
	"time"
)

// covers reports whether a pause or a resume is meant for the key.
func (c *command) covers(key string) bool {
	if c.All {
		return strings.HasPrefix(key, c.Prefix)
	}
	return c.Key == key
}

func (c *command) sameScope(o *command) bool {
	return c.All == o.All && c.Prefix == o.Prefix && c.Key == o.Key
}

// lifts reports whether the command, once it takes effect, may end a pause early. Each scope has its own end.
func (c *command) lifts(pause *command, key string) bool {
	switch c.Verb {
	case Resume, Pause:
		return c != pause && c.sameScope(pause)
	case Forget:
		return !pause.All && c.Key == key && c.RunID == ""
	}
	return false
}

// surelyPaused is when a pause must have been in force for the key, whether the store knew that or not.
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

// maybePaused is when a pause can have been in force for the key.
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

// judgePauses checks that a run got its lease outside all pauses.
func (w *world) judgePauses(r *run) {
	granting := span{r.earliestGrant(), r.grantedAt}

	for _, c := range w.commands {
		if paused := w.surelyPaused(c, r.Key); paused.has(granting.from) && paused.has(granting.to) && !c.spares(r) {
			limits := []limit{
				w.lostWrites(c.process, r.grantedAt),
				w.missedPause(c, r),
				limitIf(r.Old && !w.mustHaveListed(c, r.Key), oldHost),
			}
			w.violateUnless(limits, PausesHold, "%s starts during the pause of %s", r.name, c.name)
		}
	}
}

// mustHaveListed reports whether a pause has named the key to the operator, or had to since the main store knew it.
func (w *world) mustHaveListed(pause *command, key string) bool {
	return slices.Contains(pause.keys, key) || slices.ContainsFunc(w.runs, func(r *run) bool {
		since := span{r.life.from, pause.life.to}
		removed := firstOf([]limit{w.forgot(key, "", since), w.pruned(since), w.lostData(since, since.to)})

		return r.Key == key && !r.outage && r.releasedAt < pause.life.from && removed == ""
	})
}

// judgeIdle checks that prune --idle has removed the keys that nobody used. A pause of many keys is no use of them.
func (w *world) judgeIdle(prune *command) {
	if prune.Verb != Prune || prune.For == 0 || !prune.succeeded() || prune.troubled() || w.disturbed(span{0, prune.life.to}) {
		return
	}

	lately := span{prune.life.from - prune.For - w.tolerance(), prune.life.to}
	for _, key := range w.keys() {
		known, used := false, w.mayBePaused(key, prune.life)
		for _, r := range w.runs {
			if r.Key == key && r.life.from < lately.to {
				known = known || r.released()
				used = used || r.RunID != "" || r.troubled() || r.life.longer(r.Hold+r.Delay).meets(lately)
			}
		}
		for _, c := range w.commands {
			used = used || (c != prune && !c.All && c.life.from < lately.to && (c.Key == key || c.Verb == Prune))
		}

		for _, d := range w.drains { // it writes each key
			used = used || d.effect().meets(prune.life)
		}

		if known && !used && !slices.Contains(prune.keys, key) {
			w.violate(Bounded, "%s leaves %q, which is idle", prune.name, key)
		}
	}
}

func (w *world) mayBePaused(key string, during span) bool {
	return w.mayHavePausedItself(key, during) ||
		slices.ContainsFunc(w.commands, func(c *command) bool { return w.maybePaused(c, key).meets(during) })
}

// liftPauses resumes whatever was paused.
func (w *world) liftPauses() {
	for _, c := range slices.Clone(w.commands) {
		if c.Verb == Pause && w.maybePausedOn(c.host, c, c.Key+c.Prefix).to > now() {
			resume := w.startCommand(Command{Verb: Resume, Host: c.Host, Key: c.Key, All: c.All, Prefix: c.Prefix})
			w.run(now()+time.Minute, func() bool { return resume.dead })
		}
	}
}
