package sim

import "slices"

// This file checks that a standby of a scheduled job without --catch-up does not start its tick
// once a newer tick has started.

func (r *run) wantsLatestTick() bool { return r.namedByClock && r.Standby > 0 && !r.Rerun }

func (r *run) newerThan(o *run) bool {
	return r.Schedule == o.Schedule && r.RunID != "" && tickOf(r.RunID) > tickOf(o.RunID)
}

// checkOldTick checks that no newer tick's job had started when the standby r requested its lease.
func (w *world) checkOldTick(r *run, rivals []*run) {
	if !r.wantsLatestTick() || r.outage {
		return
	}

	asked := r.earliestGrant()

	for _, o := range rivals {
		onTime := o.namedByClock || o.series != nil // a backfill may run before its tick
		if onTime && o.newerThan(r) && !o.outage && o.job.ran.from < asked {
			exemptions := w.markExemptions(o, r.granting(o))
			exemptions = append(exemptions, exemptIf(w.setBack() > 0, clockSetBack)) // the newer tick may be in the future again
			w.violateUnless(exemptions, NoOldTick, "%s starts %s after %s has started %s", r.name, r.RunID, o.name, o.RunID)
		}
	}
}

// mayBeOutdated reports whether a standby may have been refused because of a newer tick.
func (w *world) mayBeOutdated(r *run, rivals []*run) bool {
	outdated := r.wantsLatestTick() && slices.ContainsFunc(rivals, func(o *run) bool {
		return o.newerThan(r) && (o.granted() || o.sentAcquire) && o.life.from < r.refusedAt
	})

	if outdated {
		w.reach("a standby leaves an old tick")
	}
	return outdated || (r.wantsLatestTick() && w.mayHaveMarkedNewerTick(r))
}
