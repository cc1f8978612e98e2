package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// The checker treats a run with additional keys as several runs of one process, one per key, so
// that the rules for a key apply to each of them. The part for an additional key has no run id,
// minimum hold or record.

// additionalKeys parses r.With.
func (r Run) additionalKeys() (keys []holder.Key) {
	for word := range strings.FieldsSeq(r.With) {
		name, count, _ := strings.Cut(word, "=")
		slots, _ := strconv.Atoi(count) // a missing count means one slot
		keys = append(keys, holder.Key{Name: name, Slots: max(slots, 1)})
	}
	return keys
}

// parts returns r followed by one run for each additional key. r must have ended.
func (r *run) parts() []*run {
	if r.additionalParts != nil || r.With == "" {
		return append([]*run{r}, r.additionalParts...)
	}

	for i, key := range r.additionalKeys() {
		part := &run{process: r.process, whole: r, job: r.job, guard: guard{releaser: r.guard.releaser}, repeater: r.repeater, outage: r.outage,
			waitingAt: r.waitingAt, refusedAt: r.refusedAt, askedAt: r.askedAt, grantedAt: r.grantedAt,
			outcome: r.outcome, releasedAt: r.releasedAt}
		part.Run = Run{Key: key.Name, Slots: key.Slots, TTL: r.TTL, Delay: r.Delay, Wait: max(r.Wait, r.Standby), Script: r.Script}

		if i < len(r.additionalGrants) {
			part.grant = r.additionalGrants[i]
		}
		r.additionalParts = append(r.additionalParts, part)
	}
	return r.parts()
}

// keyNames returns all keys of r, or of the run that r is a part of.
func (r *run) keyNames() []string {
	if r.whole != nil {
		return r.whole.keyNames()
	}
	return append([]string{r.Key}, holder.Names(r.additionalKeys())...)
}

// needsNoMoreThan reports whether r could have started whenever o could.
func (r *run) needsNoMoreThan(o *run) bool {
	other := func(key string) bool { return !slices.Contains(o.keyNames(), key) }
	return !slices.ContainsFunc(r.keyNames(), other) && (r.With == "" || !strings.Contains(o.With, "="))
}

// rivalsOf returns the other runs of r's key, including the parts of runs that use it as an
// additional key.
func (w *world) rivalsOf(r *run) (rivals []*run) {
	for _, o := range w.runs {
		for _, part := range o.parts() {
			if part.process != r.process && part.Key == r.Key {
				rivals = append(rivals, part)
			}
		}
	}
	return rivals
}

// checkAdditionalKeys checks that r got all its additional keys, and applies the general lease
// rules to each.
func (w *world) checkAdditionalKeys(r *run) {
	if r.grant.Token != 0 && len(r.additionalGrants) != len(r.additionalKeys()) {
		w.violate(AllOrNone, "%s starts with %d of its %d additional keys", r.name, len(r.additionalGrants), len(r.additionalKeys()))
	}

	for _, part := range r.parts()[1:] {
		rivals := w.rivalsOf(part)

		w.checkOverlap(part, rivals)
		w.checkToken(part, rivals)
		w.checkPauses(part)
		w.checkLockDelay(part, rivals)
	}
}

// checkUsedAttempts checks that refusals did not use up attempts. It skips run ids with faults,
// because a run may have been granted leases without receiving the response.
func (w *world) checkUsedAttempts(r *run, rivals []*run) {
	most := 1
	var exemptions []exemption
	for _, o := range append(rivals, r) {
		switch {
		case !r.sameRun(o) || o.life.from > r.grantedAt:
		case o.faulted() || w.disturbed(o.life):
			return
		case w.commanded(Unlock, o.Key, o.life):
			exemptions = append(exemptions, unlocked)
		case o != r && o.granted():
			most++
		}
	}

	if r.RunID != "" && r.grant.Attempt > most {
		exemptions = append(exemptions, w.lostData(span{0, r.grantedAt}, r.grantedAt))
		w.violateUnless(exemptions, AllOrNone, "%s has attempt %d of %q, but there were at most %d starts", r.name, r.grant.Attempt, r.RunID, most)
	}
}

// checkOnlyHeld checks that an additional key has no record of r's job, which would affect that
// key's health.
func (w *world) checkOnlyHeld(key string, r *run, records []backends.Record) {
	for _, rec := range records {
		w.violate(AllOrNone, "%q has a record %q of %s, whose own key is %q", key, rec.Outcome, r.name, r.Key)
	}
}
