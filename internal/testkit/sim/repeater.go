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
	for _, free := range gaps(lasts, w.hindrances(r)) {
		if free.length() >= enough {
			return free.from + enough
		}
	}
	return never
}

// checkRepeater checks that r's repeater gave up once the lease had expired.
func (w *world) checkRepeater(r *run) {
	if p := r.repeater; p != nil && p.life.to > r.life.to+r.TTL+2*faultLasts {
		w.violate(NoPileUp, "%s is still running at %v, although the lease of %s has expired", p.name, p.life.to, r.name)
	}
}
