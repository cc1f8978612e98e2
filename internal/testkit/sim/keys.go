package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// The judge sees a run with further keys as several runs of one process, one for each key. So the rules about a key apply
// to each of them. The part for a further key has no run id, no minimum hold and no record.

// further returns the keys of With.
func (r Run) further() (keys []holder.Key) {
	for word := range strings.FieldsSeq(r.With) {
		name, count, _ := strings.Cut(word, "=")
		slots, _ := strconv.Atoi(count) // none means one
		keys = append(keys, holder.Key{Name: name, Slots: max(slots, 1)})
	}
	return keys
}

// parts returns the run itself, and what it was for each further key. It must have ended.
func (r *run) parts() []*run {
	if r.furtherParts != nil || r.With == "" {
		return append([]*run{r}, r.furtherParts...)
	}

	for i, key := range r.further() {
		part := &run{process: r.process, whole: r, job: r.job, guard: guard{heir: r.guard.heir}, outage: r.outage,
			waitingAt: r.waitingAt, refusedAt: r.refusedAt, askedAt: r.askedAt, grantedAt: r.grantedAt,
			outcome: r.outcome, releasedAt: r.releasedAt}
		part.Run = Run{Key: key.Name, Slots: key.Slots, TTL: r.TTL, Delay: r.Delay, Wait: max(r.Wait, r.Standby), Script: r.Script}

		if i < len(r.furtherGrants) {
			part.grant = r.furtherGrants[i]
		}
		r.furtherParts = append(r.furtherParts, part)
	}
	return r.parts()
}

// keyNames returns all keys of the run, or of the run that it is a part of.
func (r *run) keyNames() []string {
	if r.whole != nil {
		return r.whole.keyNames()
	}
	return append([]string{r.Key}, holder.Names(r.further())...)
}

// needsNoMoreThan reports whether the run could have started whenever another could.
func (r *run) needsNoMoreThan(o *run) bool {
	other := func(key string) bool { return !slices.Contains(o.keyNames(), key) }
	return !slices.ContainsFunc(r.keyNames(), other) && (r.With == "" || !strings.Contains(o.With, "="))
}

// rivalsOf returns the other runs of the same key, and the parts of those that hold it as a further key.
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

// judgeFurtherKeys checks for each further key of a job what holds for any lease.
func (w *world) judgeFurtherKeys(r *run) {
	if r.grant.Token != 0 && len(r.furtherGrants) != len(r.further()) {
		w.violate(AllOrNone, "%s starts with %d of its %d further keys", r.name, len(r.furtherGrants), len(r.further()))
	}

	for _, part := range r.parts()[1:] {
		rivals := w.rivalsOf(part)

		w.judgeOverlap(part, rivals)
		w.judgeToken(part, rivals)
		w.judgePauses(part)
		w.judgeLockDelay(part, rivals)
	}
}

// judgeUsedAttempts checks that a refusal has used no attempt. A run with a fault may have had leases that it never heard of.
func (w *world) judgeUsedAttempts(r *run, rivals []*run) {
	most := 1
	for _, o := range append(rivals, r) {
		switch {
		case !r.sameRun(o) || o.life.from > r.grantedAt:
		case o.troubled() || w.disturbed(o.life) || w.commanded(Unlock, o.Key, o.life):
			return
		case o != r && o.granted():
			most++
		}
	}

	if r.RunID != "" && r.grant.Attempt > most {
		limits := []limit{w.oldWrote(r.Key, span{0, r.grantedAt}), w.lostData(span{0, r.grantedAt}, r.grantedAt)}
		w.violateUnless(limits, AllOrNone, "%s has attempt %d of %q, but is at most start %d", r.name, r.grant.Attempt, r.RunID, most)
	}
}

// judgeOnlyHeld checks that a further key has no record of the job, which would count for its health. An old host that finds
// the lease run out does not know that, and records a crash.
func (w *world) judgeOnlyHeld(key string, r *run, records []backends.Record) {
	for _, rec := range records {
		limits := []limit{w.oldWrote(key, r.life.longer(never))}
		w.violateUnless(limits, AllOrNone, "%q has a record %q of %s, whose own key is %q", key, rec.Outcome, r.name, r.Key)
	}
}
