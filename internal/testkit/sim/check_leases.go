package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file compares each job with what its stores received. Unlike checkOverlap, these checks do
// not need a second run to arrive at the wrong moment.

// The rules about a single lease.
const (
	HoldsLease Rule = "a job runs only within the TTL of a grant or renewal"
	StoreClock Rule = "a lease and its token follow the store's clock"
)

// hinderedAt reports whether a fault may have kept p from reaching s up to the given time.
func (p *process) hinderedAt(s *server, until time.Duration) bool {
	during := span{p.sinceOpened().from, until}
	down := func(o Outage) bool { return during.meets(span{o.At, o.At + o.For}) }

	return !p.reached(s) && (slices.ContainsFunc(s.outages, down) || slices.ContainsFunc(p.mishaps, during.meets))
}

// mustHold reports whether r's job needs a lease in s at time at. --on-unavailable excuses only a
// store that failed before the grant. The fallback store is optional while the main store is up,
// and required otherwise.
func (r *run) mustHold(s *server, at time.Duration) bool {
	switch fallback := s.Role == storeset.Fallback; {
	case s.Role == storeset.Record, fallback && r.Script, !slices.Contains(r.w.serversOf(r.host), s):
		return false
	case fallback:
		return r.outage || !r.hinderedAt(s, at)
	}
	return !r.outage || !r.hinderedAt(s, r.grantedAt)
}

// checkLeases checks that each store had granted or renewed all of r's leases throughout the job.
func (w *world) checkLeases(r *run) {
	for _, s := range w.serversOf(r.host) {
		lapse := w.firstLapse(r, s)
		if lapse == never || !r.mustHold(s, lapse) {
			continue
		}

		exemptions := []exemption{r.outlives(lapse), exemptIf(r.job.outOfReach, unstoppable), s.tooSlowFor(r)}
		if s.Role == storeset.Fallback && !r.outage { // losing this lease does not stop the job
			exemptions = append(exemptions, w.leaseExemptionIn(s.index, r, lapse))
		}
		w.violateUnless(exemptions, HoldsLease, "the job of %s runs at %v without a lease in %s", r.name, lapse, s.name)
	}
}

// writes returns all writes that s has applied, including those that it later lost.
func (s *server) writes() []change {
	writes := slices.Clone(s.journal)
	for _, u := range s.w.undone {
		if u.in == s {
			writes = append(writes, u.change)
		}
	}
	return writes
}

// firstWrite returns the first time in the period at which p wrote to a document of s whose name
// begins with prefix, or never.
func (p *process) firstWrite(s *server, prefix string, during span) time.Duration {
	first := never
	for _, c := range s.writes() {
		if c.by == p && during.has(c.at) && strings.HasPrefix(c.before.Name, prefix) {
			first = min(first, c.at)
		}
	}
	return first
}

// firstLapse returns the first time at which r's job ran although r had not written one of its keys
// to s within the TTL, or never.
func (w *world) firstLapse(r *run, s *server) time.Duration {
	leases := map[string][]span{} // by document
	for _, c := range s.writes() {
		if c.by == r.process && strings.HasPrefix(c.before.Name, ofKeys+"/") {
			leases[c.before.Name] = append(leases[c.before.Name], span{c.at, c.at + r.TTL})
		}
	}
	if len(leases) < len(r.keyNames()) {
		return r.job.ran.from
	}

	first := never
	for _, held := range leases {
		if lapses := gaps(r.job.ran, held); len(lapses) > 0 {
			first = min(first, lapses[0].from)
		}
	}
	return first
}

// checkStoreClock checks that the main store's clock dated r's lease and set a lower bound for its
// token. All simulated hosts share one clock, so a lease that followed that clock instead would
// cause no overlap here.
func (w *world) checkStoreClock(r *run) {
	if r.outage {
		return
	}

	main, slack := w.plan.Stores[0], w.tolerance()+time.Second
	earliest := epoch.Add(main.shows(r.earliestGrant()) - slack)
	latest := epoch.Add(main.shows(r.grantedAt) + slack + w.setForward(span{0, r.grantedAt}))

	if at := r.grant.AcquiredAt; at.Before(earliest) || at.After(latest) {
		w.violate(StoreClock, "the lease of %s is dated %v, but the store's clock showed %v to %v", r.name, at, earliest, latest)
	}
	if r.grant.Token < earliest.UnixMicro() {
		w.violate(StoreClock, "%s has token %d, but the store's clock showed at least %d", r.name, r.grant.Token, earliest.UnixMicro())
	}
}

// unopposed reports whether no other run and no pause can have delayed or refused r.
func (w *world) unopposed(r *run) bool {
	asking := span{r.life.from - w.reaction(), r.acquiring().to}
	opposes := func(o *run) bool {
		return o.acquiring().meets(asking) || w.holding(o).meets(asking) || w.staleEntry(o).meets(asking)
	}
	opposed := func(part *run) bool { return slices.ContainsFunc(w.rivalsOf(part), opposes) }

	return !slices.ContainsFunc(r.parts(), opposed) && !w.mayBePausedFor(r, asking)
}

// checkLeftovers checks that a run that was refused one of its keys did not keep another key. Such
// a lease expires within seconds, and until then delays r instead of refusing it.
func (w *world) checkLeftovers(r *run, rivals []*run) {
	delayed := r.acquiring().length() > w.reaction()+time.Second
	if !delayed || r.faulted() || r.series != nil || w.disturbed(r.acquiring()) || !w.unopposed(r) {
		return
	}

	for _, o := range rivals {
		if len(o.keyNames()) > 1 && o.outcome == backends.Skipped && o.life.longer(faultLasts).has(r.life.from) {
			w.violate(AllOrNone, "%s waits %v for a key that %s left after its refusal", r.name, r.acquiring().length(), o.name)
		}
	}
}

// checkSkippedSuccess checks that r was not merely skipped if its run id had a recorded success
// when r started. The exit code must then be that of a done run, whatever else blocks the key.
func (w *world) checkSkippedSuccess(r *run, rivals []*run) {
	if r.outcome != backends.Skipped || r.faulted() || w.mayRerun(r) {
		return
	}

	for _, o := range rivals {
		if r.sameRun(o) && o.outcome == backends.Succeeded && !o.outage && o.releasedAt < r.life.from {
			w.violateUnless(w.markExemptions(o, r.life), DoneOnce, "%s is skipped instead of done, although %s completed %q: %v", r.name, o.name, r.RunID, r.refusal)
		}
	}
}
