package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file determines what one run can know about another if a job has several stores and some of
// them are down.

// reached reports whether p uses s, and no fault kept p from reaching it.
func (p *process) reached(s *server) bool {
	harmed := p.faulted() && p.mishap.Harm != "" && p.mishap.Harm != Cut
	return !p.missed[s] && !harmed && slices.Contains(p.w.serversOf(p.host), s)
}

// consulted reports whether r must have had the consent of s to start.
func (r *run) consulted(s *server) bool {
	if r.Script && s.Role == storeset.Fallback { // lockrun acquire has no fallback
		return false
	}
	return r.reached(s) || (s.Role == 0 && !r.outage && slices.Contains(r.w.serversOf(r.host), s))
}

// apart applies if none of servers could have kept the jobs of a and b apart at time at. One server
// with both leases intact is enough to keep them apart.
func apart(servers []*server, a, b *run, at time.Duration, applies exemptionFunc) exemption {
	applied := onUnavailable
	for _, s := range servers {
		if s.Role == storeset.Record || !a.consulted(s) || !b.consulted(s) {
			continue
		}

		applied = cmp.Or(applies(s.index, a, at), applies(s.index, b, at))
		if applied == "" {
			break
		}
	}
	return applied
}

// informedStores returns the stores that r consulted and that must have received the result of
// earlier.
func (w *world) informedStores(earlier, r *run) []*server {
	wasTold := func(s *server) bool {
		if s.Role == storeset.Record {
			looked := r.askedAt - w.reaction()
			if r.faulted() && r.grant.Token != 0 { // r may have retried its lease request
				looked -= requestTimeout
			}
			looked = max(looked, r.life.from)

			return earlier.copiedAt < looked && r.reached(s) && earlier.outcome == backends.Succeeded
		}

		// A report made under the lease precedes the next grant. Any other report may have arrived
		// too late.
		underLease := earlier.released() && !earlier.faulted() && firstOf(w.leaseExemptions(earlier, earlier.releasedAt)) == ""
		inTime := underLease || w.reportedAt(earlier) < r.askedAt
		return inTime && earlier.consulted(s) && r.consulted(s)
	}

	return slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool { return !wasTold(s) })
}

// missedPause applies if r could consult none of the stores that the pause command reached. A
// fallback store receives a bulk pause only for keys that already existed.
func (w *world) missedPause(pause *command, r *run) exemption {
	return exemptIf(!slices.ContainsFunc(w.servers, func(s *server) bool {
		unknown := s.Role == storeset.Fallback && pause.All &&
			(!w.mustHaveListed(pause, r.Key) || w.forgot(r.Key, "", span{pause.life.from, r.grantedAt}) != "")
		return r.consulted(s) && (s.index == 0 || pause.reached(s)) && !unknown
	}), onUnavailable)
}

// resumedFor reports whether resume reached all of host's stores that have the pause.
func (w *world) resumedFor(host string, pause, resume *command) bool {
	return !slices.ContainsFunc(w.serversOf(host), func(s *server) bool {
		return slices.Contains(w.serversOf(pause.host), s) && !resume.reached(s)
	})
}

// checkReplacement checks that by, which stopped r, has --replace and is the newer of the two runs.
func (w *world) checkReplacement(r, by *run) {
	exemptions := []exemption{w.lostData(by.life, r.stoppedAt)}

	switch {
	case !by.Replace:
		w.violate(UndisturbedRun, "%s is stopped by %s, which has no --replace", r.name, by.name)
	case r.outage || by.outage || w.disturbed(span{by.life.from, r.grantedAt}): // they may have met in different stores
	case r.Replace && r.Key == by.Key && by.waitingAt+w.tolerance() < r.life.from:
		w.violateUnless(append(exemptions, w.frozenOutsideQueue(by, r.life.from)), NewestWins, "%s stops %s, which is newer", by.name, r.name)
	case by.With != "": // while by waited for an additional key, others could take its own key
	case !by.faulted() && !r.faulted() && by.waitingAt+w.reaction() < r.askedAt && len(w.plan.Stores) == 1 && !r.Replace:
		w.violateUnless(exemptions, NewestWins, "%s is started only to be stopped by %s", r.name, by.name)
	}
}

// checkDroppedRun checks that a run with a run id is not skipped because of a temporary blocker
// that will not do the run's work.
func (w *world) checkDroppedRun(r *run) {
	if r.RunID == "" || r.faulted() || r.Replace || w.mayBePausedFor(r, r.life) {
		return
	}

	last := span{r.refusedAt - time.Second - w.reaction(), r.refusedAt}
	standingBy := r.refusedAt < r.life.from+r.Standby-w.reaction()

	var rivals []*run
	for _, part := range r.parts() {
		rivals = append(rivals, w.rivalsOf(part)...)
	}

	for _, o := range rivals {
		sameRun := o.RunID == r.RunID && o.Key == r.Key
		failed := sameRun && r.mayLeave(o, last.to)
		mustOutwait := sameRun && standingBy
		if failed || (w.holding(o).meets(last) && !mustOutwait) {
			return
		}
	}

	w.violate(TrueRefusals, "%s skips %q, although no other run is executing it: %v", r.name, r.RunID, r.refusal)
}

// queuedElsewhere reports whether r may have waited in the queue of a store other than the main
// store. Each store has its own queue.
func (w *world) queuedElsewhere(r *run) bool {
	mayHoldOneStore := func(o *run) bool { return o.faulted() || o.Slots > 1 || o.Hold+o.Delay > 0 }
	forKey := func(part *run) bool { return slices.ContainsFunc(w.rivalsOf(part), mayHoldOneStore) }

	return len(w.plan.Stores) > 1 && (w.mayBePausedFor(r, r.life) || slices.ContainsFunc(cmp.Or(r.whole, r).parts(), forKey))
}

// maybePausedOn is maybePaused for one host. A host's local stores keep a pause that was resumed
// from another host.
func (w *world) maybePausedOn(host string, pause *command, key string) span {
	s := w.maybePaused(pause, key)
	if s.from == never || len(w.plan.Stores) == 1 {
		return s
	}

	s.to = never
	if pause.For > 0 {
		s.to = pause.effect().to + pause.For + pause.For/500 + w.tolerance()
	}

	for _, c := range w.commands {
		same := c.Verb == Resume && c.All == pause.All && c.Prefix == pause.Prefix && c.Key == pause.Key
		answered := c.succeeded() || c.refused()
		if same && answered && c.life.from > pause.effect().to && w.lostData(c.life, never) == "" && w.resumedFor(host, pause, c) {
			s.to = min(s.to, c.life.to)
		}
	}
	return s
}

func (w *world) mayBePausedFor(r *run, during span) bool {
	return slices.ContainsFunc(r.keyNames(), func(key string) bool {
		paused := func(c *command) bool { return !c.spares(r) && w.maybePausedOn(r.host, c, key).meets(during) }
		return w.mayHavePausedItself(key, during) || slices.ContainsFunc(w.commands, paused)
	})
}
