package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

const (
	ruleOverlap  = "jobs do not overlap"
	ruleToken    = "fencing tokens increase"
	ruleUpdate   = "no update is lost"
	ruleOnce     = "a run id succeeds at most once"
	ruleSkip     = "a job is skipped only if its key is held"
	ruleGone     = "no process outlives lockrun"
	ruleWorks    = "no command fails unexpectedly"
	ruleHistory  = "the history is accurate"
	ruleRelease  = "a success is recorded despite an outage"
	ruleStop     = "stop returns only after the job has exited"
	ruleStandby  = "a standby does not repeat a failure"
	ruleFailover = "the guard releases the lease"
)

// killBound is how long a job's processes may survive once lockrun or its guard should have killed
// them.
const killBound = time.Second

// checker verifies a trial against the jobs' own reports and the log of injected faults, so that it
// does not have to trust lockrun or the store.
type checker struct {
	runs    []run
	windows []window
	stalls  []stall
	slack   time.Duration
	now     time.Duration

	history      []historyRecord
	wholeHistory bool

	overlapped map[int]bool // numbers of the runs involved in an overlap
	exempted   map[string]int
	found      []violation
}

// check runs the checker on a copy of everything that the trial has recorded so far.
func (tr *trial) check() *checker {
	tr.mu.Lock()
	k := &checker{windows: slices.Clone(tr.windows), stalls: slices.Clone(tr.stalls), slack: tr.slack, now: boottime.Now()}
	k.history = slices.Clone(tr.history)
	k.wholeHistory = tr.wholeHistory
	for _, r := range tr.runs {
		c := *r
		if r.job != nil {
			j := *r.job
			j.overlaps = slices.Clone(j.overlaps)
			c.job = &j
		}
		k.runs = append(k.runs, c)
	}
	tr.mu.Unlock()
	k.check()
	return k
}

func (k *checker) violated(rule, what string, rs ...*run) {
	for _, r := range rs {
		what += fmt.Sprintf("; run %d of %s on %s with a TTL of %v", r.n, cmp.Or(r.older, "the current build"), r.key, r.ttl)
		if r.job != nil {
			what += fmt.Sprintf(", token %d, slot %s, from %v to %v", r.job.token, r.job.slot, r.job.start, r.job.seen)
		}
		what += fmt.Sprintf(", exit code %d, fault %q, stderr %q", r.code, r.applied.kind, r.stderr)
	}
	k.found = append(k.found, violation{rule, what})
}

// check applies all rules.
func (k *checker) check() {
	k.overlapped, k.exempted = map[int]bool{}, map[string]int{}
	places, ids := map[string][]*run{}, map[string][]*run{}
	for i := range k.runs {
		r := &k.runs[i]
		k.checkRun(r)
		if r.job != nil {
			at := r.key + "." + r.job.slot
			places[at] = append(places[at], r)
		}
		if r.runID != "" {
			at := r.key + " " + r.runID
			ids[at] = append(ids[at], r)
		}
	}
	for _, rs := range places {
		// Skip the keys whose tokens can come from different stores.
		if key := rs[0].key; key != severalStores && key != withFallback && !strings.HasPrefix(key, failover) {
			k.checkTokens(rs)
		}
		k.checkUpdates(rs)
	}
	for rs := range maps.Values(ids) {
		k.checkRepeats(rs)
	}
	k.compareHistory()
}

// checkRun checks the overlaps that r's job reported, and the rules that apply to a single run.
func (k *checker) checkRun(r *run) {
	if r.job != nil {
		for _, m := range r.job.overlaps {
			if m.other == 0 { // the other job had locked the claim file, but had not yet written its run number
				k.violated(ruleOverlap, "with an unidentified run that had just started", r)
				continue
			}
			k.checkOverlap(&k.runs[m.other-1], r, cmp.Or(m.until, r.job.seen))
		}
	}
	if r.code == 64 || r.code == 70 || r.code == 99 { // usage error, internal error, job's error
		k.violated(ruleWorks, "", r)
	}
	if r.code == 75 && strings.HasPrefix(r.key, "lonely") {
		k.violated(ruleSkip, "no other run requested this key", r)
	}
	if r.follows != 0 {
		k.checkFailover(r)
	}
	if r.applied.kind == outageAtRelease && r.ended > 0 && r.confirmed() != backends.Succeeded {
		k.violated(ruleRelease, "", r)
	}
	if r.stopped > 0 && r.job.seen > r.stopped && !k.lostSince(r, false) {
		k.violated(ruleStop, fmt.Sprint("the job kept running for ", r.job.seen-r.stopped), r)
	}
	leavesWorker := r.mode == "worker" && k.lostSince(r, false)
	if gone := cmp.Or(r.gone, k.now); r.ended > 0 && gone > r.ended+killBound+k.slack && !leavesWorker {
		k.violated(ruleGone, fmt.Sprintf("a process was alive for %v after lockrun exited", gone-r.ended), r)
	}
}

// checkOverlap reports an overlap that lasted until the given time, unless it is exempt.
func (k *checker) checkOverlap(older, newer *run, until time.Duration) {
	k.overlapped[older.n], k.overlapped[newer.n] = true, true
	if why := k.exemption(older, newer, until); why != "" {
		k.exempted[why]++
		return
	}

	what := fmt.Sprintf("for %v; the machine stalled for %v", until-newer.job.start, k.longestStallAround(newer.job.start))
	for _, w := range k.windows {
		if older.isHitBy(w) && w.from <= until && older.began <= cmp.Or(w.to, k.now) {
			what += fmt.Sprintf("; %s from %v to %v", w.fault, w.from, w.to)
		}
	}
	k.violated(ruleOverlap, what, older, newer)
}

// exemption returns the reason why lockrun's guarantees allow an overlap, or "" if they do not. An
// overlap is allowed in these cases:
//
//   - lockrun, its guard and the job were all frozen, so nothing could kill the job until they
//     resumed.
//   - The fallback store was unavailable, and lockrun warned that runs might overlap.
//   - The store lost the lease. The holder notices at its next renewal, but if lockrun is frozen,
//     the guard kills the job only when the lease would have expired.
//   - The machine stalled for longer than the margin between SIGKILL and the lease's expiry, which
//     has the same effect as freezing the guard.
func (k *checker) exemption(older, newer *run, until time.Duration) string {
	// The newer job may have been frozen itself, and so have been late to notice the older job's
	// exit.
	until = min(until, cmp.Or(older.gone, until))
	for _, r := range []*run{older, newer} {
		if r.applied.kind == freezeTree && r.applied.from <= newer.job.start && until <= cmp.Or(r.applied.to, k.now)+killBound+k.slack {
			return freezeTree
		}
		if strings.Contains(r.stderr, ", so a run that falls back ") {
			return "the fallback was unavailable"
		}
	}

	noticeDelay := older.ttl / 2
	if older.applied.kind == freezeRun {
		noticeDelay = older.ttl
	}

	// During a split brain, both runs can finish without an error. If only one key's entry was
	// deleted (w.key is set), at least one run must notice that it lost its lease.
	noticed := older.warnedOfLoss() || strings.Contains(older.stderr, "duplicate: another run started")
	neitherNotified := older.confirmed() != "" && !noticed && newer.confirmed() != ""
	unnoticed := neitherNotified && newer.job.start < until && k.overlapped[newer.n]
	for _, w := range k.windows {
		if w.key != "" && unnoticed {
			continue
		}

		to := cmp.Or(w.to, k.now)
		if w.losesData && older.isHitBy(w) && older.began <= to && w.from <= newer.job.start && until <= to+noticeDelay+killBound+k.slack {
			return w.fault
		}
	}
	margin := min(max(older.ttl/20, 20*time.Millisecond), time.Second) // as in holder.Timing
	if late := k.longestStallAround(newer.job.start); late > margin && until-newer.job.start <= 2*late {
		return "the machine stalled"
	}
	return ""
}

// longestStallAround returns the machine's longest stall within one second of at.
func (k *checker) longestStallAround(at time.Duration) (most time.Duration) {
	for _, d := range k.stalls {
		if d.at >= at-time.Second && d.at-d.by <= at+time.Second {
			most = max(most, d.by)
		}
	}
	return most
}

// checkTokens checks that tokens increase in the order in which the jobs started, which is normally
// the order of the grants. The exemptions for overlaps apply here too, because a run whose lease
// the store has lost can start its job after the job of a later grant.
func (k *checker) checkTokens(rs []*run) {
	slices.SortFunc(rs, func(a, b *run) int { return cmp.Compare(a.job.start, b.job.start) })
	most := rs[0]
	for _, r := range rs[1:] {
		if r.job.token > most.job.token {
			most = r
		} else if k.exemption(most, r, r.job.start) == "" && k.exemption(r, most, r.job.seen) == "" {
			k.violated(ruleToken, "a token did not increase", most, r)
		}
	}
}

// checkUpdates checks for lost updates. Each job increments a shared counter, so the written values
// must increase unless two jobs overlapped.
func (k *checker) checkUpdates(rs []*run) {
	rs = slices.DeleteFunc(slices.Clone(rs), func(r *run) bool { return r.job.wrote == 0 })
	slices.SortFunc(rs, func(a, b *run) int { return cmp.Compare(a.job.wroteAt, b.job.wroteAt) })
	for i := 1; i < len(rs); i++ {
		if last, r := rs[i-1], rs[i]; r.job.wrote <= last.job.wrote && !k.overlapped[r.n] && !k.overlapped[last.n] {
			k.violated(ruleUpdate, fmt.Sprintf("%d was written after %d", r.job.wrote, last.job.wrote), last, r)
		}
	}
}

// checkRepeats checks the runs of one run id: no job may start after a success, and no standby may
// start after a failure.
func (k *checker) checkRepeats(rs []*run) {
	for _, first := range rs {
		for _, r := range rs {
			switch outcome := first.confirmed(); {
			case outcome == "" || r.job == nil || r.job.start <= first.job.start || k.forgotten(first, r):
			case outcome == backends.Succeeded:
				k.violated(ruleOnce, "the job ran again", first, r)
			case r.key == "standby" && first.applied.kind != storm && !k.lostSince(first, true):
				k.violated(ruleStandby, fmt.Sprint("the job ran again after the outcome ", outcome), first, r)
			}
		}
	}
}

// forgotten reports whether a done-mark may have been lost or removed between two runs.
func (k *checker) forgotten(first, second *run) bool {
	return slices.ContainsFunc(k.windows, func(w window) bool {
		between := min(first.began, second.began) <= cmp.Or(w.to, k.now) && w.from <= second.job.start
		return (w.losesData || w.dropsMarks) && w.hits(first.key) && between
	})
}
