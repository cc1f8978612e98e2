package sim

import "github.com/lockrun/lockrun/backends"

// checkAcknowledged checks that r did not treat its run id's success as stored while the main store
// acknowledged no write, because promoting a replica could then lose the success.
func (w *world) checkAcknowledged(r *run) {
	if r.job.outcome != backends.Succeeded || r.RunID == "" || r.outage {
		return
	}

	for _, o := range w.outages {
		stall := span{o.At, o.At + o.For}
		if !o.Stalls || o.Store != 0 || !stall.has(r.job.ran.to) {
			continue
		}

		w.reach("a job succeeds while replication is stalled")
		if r.released() && stall.has(r.releasedAt) {
			exemptions := []exemption{exemptIf(r.Old, oldHost), exemptIf(w.commanded(Unlock, r.Key, r.life), unlocked)}
			w.violateUnless(exemptions, Acknowledged, "%s reports its success as stored, although no replica has received it", r.name)
		}
	}
}
