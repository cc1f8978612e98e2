package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	product "github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file checks what docs/several-stores.md promises about --on-unavailable run and fallback.
// checkLeases covers which locks such a run holds, and checkSeenLease the lease that it saw.

// The rules about --on-unavailable.
const (
	FallsBack        Rule = "--on-unavailable starts the job during an outage, without waiting for recovery"
	OptionalFallback Rule = "an unavailable fallback store causes only a warning and a short delay"
	HoldsBack        Rule = "--on-unavailable does not start a job that the manual excludes"
)

// fallbackOverrun is how far an unresponsive fallback store may make a run exceed requestTimeout.
const fallbackOverrun = 2500 * time.Millisecond

// missedFallback stands for the warning that a job runs without the fallback store's lock. It is
// recorded with the events, although no hook receives it.
const missedFallback product.Event = "missed the fallback"

func (u *user) Missed(step product.Step, _ error) {
	if step == product.HoldFallback {
		u.fire(fired{event: missedFallback})
	}
}

// checkOnUnavailable checks a run that may continue without a store.
func (w *world) checkOnUnavailable(r *run, rivals []*run) {
	if !w.mayRunWithoutStore(r) {
		return
	}

	if r.started() && r.outage {
		w.checkOutageEvents(r)
		w.checkSeenPause(r)
		w.checkStandbyInOutage(r, rivals)
	}

	switch o, found := w.soleOutage(r); {
	case !found || o.At > r.life.from:
	case o.Store == 0:
		w.checkWithoutMainStore(r, o)
	case w.plan.Stores[o.Store].Role == storeset.Fallback && !r.Script:
		w.checkWithoutFallback(r, o)
	}
}

// soleOutage returns the outage that r met, if that was r's only fault while acquiring, and if the
// outage lasted until r had started its job or given up.
func (w *world) soleOutage(r *run) (_ Outage, found bool) {
	during := span{r.sinceOpened().from, r.acquiring().to}

	var met []Outage
	for _, s := range w.serversOf(r.host) {
		for _, o := range s.outages {
			if during.meets(span{o.At, o.At + o.For}) {
				met = append(met, o)
			}
		}
	}

	stepped := slices.ContainsFunc(w.clockSteps, func(c ClockStep) bool { return during.has(c.At) })
	if len(met) != 1 || stepped || slices.ContainsFunc(r.mishaps, during.meets) {
		return Outage{}, false
	}
	return met[0], met[0].At+met[0].For > during.to
}

// checkWithoutMainStore checks a run whose main store had the outage o from the run's start.
func (w *world) checkWithoutMainStore(r *run, o Outage) {
	if o.Says == Outdated || o.Says == Misconfigured {
		if r.granted() {
			w.violate(HoldsBack, "%s starts although its store is %s", r.name, o.Says)
		}
		return
	}

	if r.started() && w.owed(r) && !o.ReadOnly {
		w.violate(HoldsBack, "%s catches up on %s while its main store is down", r.name, r.RunID)
	}
	if !w.unopposed(r) {
		return
	}

	w.reach("a run starts while its main store is down")
	limit := faultLasts + w.reaction()
	if r.series != nil || len(w.plan.Stores) > 1 { // a series may sleep until its tick, and each store has a timeout
		limit += cadenceOf(r.Schedule).early() + requestTimeout
	}

	switch took := r.acquiring().length(); {
	case r.outcome == backends.Unavailable:
		w.violate(FallsBack, "%s gives up although it has --on-unavailable: %v", r.name, r.refusal)
	case took > limit:
		w.violate(FallsBack, "%s waits %v for its main store", r.name, took)
	}
}

// checkWithoutFallback checks a run whose fallback store had the outage o from the run's start.
func (w *world) checkWithoutFallback(r *run, o Outage) {
	if r.outage || r.outcome == backends.Unavailable {
		w.violate(OptionalFallback, "%s treats the failure of its fallback store as an outage", r.name)
		return
	}
	if !r.started() {
		return
	}

	if r.count(string(missedFallback)) == 0 {
		w.violate(OptionalFallback, "%s starts without the fallback store's lock, but does not warn", r.name)
	}

	direct := r.series == nil && w.unopposed(r)
	if took := r.acquiring().length(); direct && took > requestTimeout+fallbackOverrun+w.reaction() {
		w.violate(OptionalFallback, "%s starts only after %v", r.name, took)
	}

	remaining := requestTimeout
	if direct {
		remaining -= r.askedAt - r.life.from
	}

	least, most := min(time.Second, r.TTL/4), min(max(remaining, fallbackOverrun)/2, r.TTL/4)
	if waited := r.grantedAt - r.askedAt; o.Silent && (waited < least || waited > most+w.reaction()) {
		w.violate(OptionalFallback, "%s waits %v for its fallback store, with a TTL of %v", r.name, waited, r.TTL)
	}
}

// checkOutageEvents checks that r, which started without a store, announced that and passed on no
// fencing token.
func (w *world) checkOutageEvents(r *run) {
	if fired := r.count("fallback") + r.count("unavailable"); fired != 1 {
		w.violate(TrueEvents, "%s starts without a store, and announces that %d times", r.name, fired)
	}
	if slices.ContainsFunc(r.events, func(f fired) bool { return f.token != 0 }) {
		w.violate(TokensRise, "%s starts without a store, but has a fencing token", r.name)
	}
}

// checkSeenPause checks that r, which started without a store, did not start during a pause that
// had refused it before the first fault.
func (w *world) checkSeenPause(r *run) {
	if r.waitingAt > r.firstFaultAt {
		return
	}

	for _, c := range w.commands {
		if paused := w.surelyPaused(c, r.Key); paused.has(r.life.from) && paused.has(r.grantedAt) && !c.spares(r) {
			exemptions := []exemption{w.lostWrites(c.process, r.grantedAt)}
			w.violateUnless(exemptions, PausesHold, "%s starts during the pause of %s, despite having seen that pause", r.name, c.name)
		}
	}
}

// checkStandbyInOutage checks that r, which started without a store, first waited for its whole
// --standby period if another host was executing the same run when the main store failed.
func (w *world) checkStandbyInOutage(r *run, rivals []*run) {
	o, found := w.soleOutage(r)
	if !found || o.Store != 0 || r.waitingAt > o.At || r.grantedAt >= r.life.from+r.Standby {
		return
	}

	for _, holder := range rivals {
		seen := r.sameRun(holder) && !holder.outage && holder.grantedAt < r.life.from && holder.job.ran.has(o.At)
		if seen {
			w.violateUnless(w.leaseExemptions(holder, o.At-1), HoldsBack, "the standby %s starts after %v, although it saw %s execute %q",
				r.name, r.acquiring().length(), holder.name, r.RunID)
		}
	}
}
