package sim

import (
	"cmp"
	"slices"
	"time"

	product "github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file simulates and checks the background process that repeats an unanswered release.

// startRepeater does what the lockrun command does after a run. The repeater has its own
// connections and password throttle, but the same network as r, and the same account.
func (r *run) startRepeater(ended *product.Run) {
	release, pending := ended.Unreleased()
	if !pending {
		return
	}

	r.sync(func() {
		r.w.reach("a release is repeated in the background")
		p := newProcess(r.w, "repeater", r.host, Mishap{Flaky: r.mishap.Flaky})
		p.far, p.cutTill, r.repeater = r.far, r.cutTill, p
		p.timeout = release.Timeout(requestTimeout)

		for i, c := range p.openClients() {
			c.account.rejections = slices.Clone(r.clients[i].account.rejections)
		}
		p.launch(func(set *storeset.Set) {
			_ = set.RepeatRelease(p.ctx, release, now) // on failure, the lease simply expires
		})
	})
}

// releaser returns the process that tried to end r's lease after r had exited, or nil.
func (r *run) releaser() *process { return cmp.Or(r.guard.releaser, r.repeater) }

// repeatedBy returns the time by which a repetition of r's release must have freed its keys, or
// never if faults left no opportunity while the lease was certain to last.
func (w *world) repeatedBy(r *run) time.Duration {
	reported := r.started() && r.outcome != "" && !r.killed()
	if !reported || r.released() || r.Script || r.mishap.Flaky > 0 || r.firstFaultAt < r.grantedAt {
		return never
	}

	lastRenewal := min(r.firstFaultAt, r.job.ran.to) - r.heartbeat() - w.reaction()
	lasts := span{r.life.to, lastRenewal + r.TTL - r.TTL/10}
	if len(r.rejectedAt) > 0 {
		lasts.from += passwordWindow
	}

	rejects := func(o Outage) bool { return o.Says != "" && o.At+o.For > lasts.from }
	if lasts.from >= lasts.to || slices.ContainsFunc(w.outages, rejects) {
		return never
	}

	enough := w.reaction() + 3*time.Second
	for _, free := range gaps(lasts, append(w.hindrances(r), w.lostRepetitions(r)...)) {
		if free.length() >= enough {
			return free.from + enough
		}
	}
	return never
}

// firstRepetitionTimeout returns the timeout of a repeater's first request, if the lease lasts for
// remaining.
func firstRepetitionTimeout(remaining time.Duration) time.Duration {
	return max(requestTimeout, min(remaining/6, 30*time.Second))
}

// lostRepetitions returns the periods in which r's repeater may still wait for a request that got
// no response. A timeout that has doubled exceeds the first one by the sum of the earlier ones.
func (w *world) lostRepetitions(r *run) (all []span) {
	ends := []time.Duration{r.cutTill}
	for _, o := range w.outages {
		if o.Silent || o.Stalls {
			ends = append(ends, o.At+o.For)
		}
	}

	started := cmp.Or(r.repeater, r.process).life.from
	for _, end := range ends {
		if elapsed := end - started; elapsed > 0 {
			all = append(all, span{end, end + firstRepetitionTimeout(r.TTL) + elapsed + time.Second})
		}
	}
	return all
}

// checkRepeater checks that r's repeater abandoned few requests, and gave up once the lease had
// expired.
func (w *world) checkRepeater(r *run) {
	p := r.repeater
	if p == nil {
		return
	}

	if p.life.to > p.life.from+r.TTL+faultLasts {
		w.violate(NoPileUp, "%s is still running at %v, although the lease of %s has expired", p.name, p.life.to, r.name)
	}
	if len(p.timedOutAt) == 0 {
		return
	}

	// The lease lasted at least until the last timeout, which its end may have cut short.
	active, allowed := slices.Max(p.timedOutAt)-p.firstSentAt, 1

	// The lookup of a key's name in a fallback store keeps the first timeout.
	growth := time.Duration(2)
	if slices.ContainsFunc(p.clients, func(c client) bool { return c.server.Role == storeset.Fallback }) {
		growth = 1
	}
	for timeout := firstRepetitionTimeout(active); timeout < active; timeout *= growth {
		active, allowed = active-timeout, allowed+1
	}

	leases := len(p.clients) * len(r.keyNames())
	if got := len(slices.Compact(slices.Clone(p.timedOutAt))); got > allowed*leases {
		w.violate(FewAbandoned, "%s has abandoned %d requests, but its timeouts allow only %d", p.name, got, allowed*leases)
	}
}
