package sim

// This file checks runs that started during an outage and waited for the store to recover.

// outageAtStart returns the outage during which r started, if the plan has a single store and r
// must have noticed the outage.
func (w *world) outageAtStart(r *run) (_ Outage, found bool) {
	if len(w.plan.Stores) > 1 || !w.awaitsStore(r) || len(r.mishaps) > 0 {
		return Outage{}, false
	}

	for _, o := range w.outages {
		noticedBy := r.life.from + w.reaction()
		if o.Silent || o.ReadOnly || len(w.outages) > 1 { // r may notice the outage only through a timeout
			noticedBy += faultLasts
		}

		if !o.soundsPermanent() && o.At < r.life.from && noticedBy < o.At+o.For {
			return o, true
		}
	}
	return Outage{}, false
}

// checkOrderAfterOutage checks that runs that waited through an outage start in order of arrival.
func (w *world) checkOrderAfterOutage(r *run, rivals []*run) {
	outage, found := w.outageAtStart(r)
	if !found || r.Slots > 1 || r.Replace {
		return
	}

	for _, o := range rivals {
		w.checkOvertaking(outage, r, o)
	}
}

// checkOvertaking checks that r did not overtake o, if o had waited longer for the store.
func (w *world) checkOvertaking(outage Outage, r, o *run) {
	alsoWaited := len(o.mishaps) == 0 && o.Wait > o.acquiring().length() && outage.At < o.life.from && w.awaitsStore(o)
	cameFirst := o.life.from+w.tolerance() < r.life.from
	calm := len(w.outages) == 1 && len(w.clockSteps) == 0 && o.series == nil && o.whole == nil

	// A run whose wait limit has passed starts out of order rather than not at all.
	hadTime := r.grantedAt < w.storeWaitEnds(r)

	if hadTime && alsoWaited && cameFirst && calm && o.started() && o.grantedAt > r.grantedAt && !r.sameRun(o) && o.needsNoMoreThan(r) {
		w.violate(InOrder, "%s overtakes %s, which has waited longer for the store", r.name, o.name)
	}
}
