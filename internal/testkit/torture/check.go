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
	ruleOverlap  = "no two holders at once"
	ruleToken    = "tokens rise"
	ruleUpdate   = "no update is lost"
	ruleOnce     = "one success a run id"
	ruleSkip     = "a skip has a holder"
	ruleGone     = "no process is left over"
	ruleWorks    = "lockrun and its job can do their work"
	ruleHistory  = "the history is true"
	ruleRelease  = "a success outlasts an outage"
	ruleStop     = "stop returns when the job is gone"
	ruleStandby  = "a standby repeats no failure"
	ruleFailover = "the guard ends the lease"
)

// killBound is how soon a tree has to be dead once nothing keeps it from being killed; the contract says a second.
const killBound = time.Second

// checker judges a game by what its jobs printed and what was done to them. It believes no lockrun and no store.
type checker struct {
	runs    []run
	windows []window
	late    []delay
	slack   time.Duration
	now     time.Duration

	history      []shown
	wholeHistory bool

	spoiled map[int]bool // runs that are part of an overlap
	excused map[string]int
	found   []violation
}

// judge applies the checker to what there is so far.
func (g *game) judge() *checker {
	g.mu.Lock()
	k := &checker{windows: slices.Clone(g.windows), late: slices.Clone(g.late), slack: g.slack, now: boottime.Now()}
	k.history = slices.Clone(g.history)
	k.wholeHistory = g.wholeHistory
	for _, r := range g.runs {
		c := *r
		if r.job != nil {
			j := *r.job
			j.met = slices.Clone(j.met)
			c.job = &j
		}
		k.runs = append(k.runs, c)
	}
	g.mu.Unlock()
	k.check()
	return k
}

func (k *checker) wrong(rule, what string, rs ...*run) {
	for _, r := range rs {
		what += fmt.Sprintf("; run %d of %s on %s with a TTL of %v", r.n, cmp.Or(r.older.commit, "today's lockrun"), r.key, r.ttl)
		if r.job != nil {
			what += fmt.Sprintf(", token %d, slot %s, from %v to %v", r.job.token, r.job.slot, r.job.start, r.job.seen)
		}
		what += fmt.Sprintf(", exit code %d, harmed by %q, said %q", r.code, r.act.kind, r.stderr)
	}
	k.found = append(k.found, violation{rule, what})
}

// check applies all rules.
func (k *checker) check() {
	k.spoiled, k.excused = map[int]bool{}, map[string]int{}
	places, ids := map[string][]*run{}, map[string][]*run{}
	for i := range k.runs {
		r := &k.runs[i]
		k.alone(r)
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
		if key := rs[0].key; key != severalStores && key != withFallback && !strings.HasPrefix(key, failover) { // their tokens come from different stores
			k.tokens(rs)
		}
		k.updates(rs)
	}
	for rs := range maps.Values(ids) {
		k.repeats(rs)
	}
	k.compareHistory()
}

// alone judges a run by itself.
func (k *checker) alone(r *run) {
	if r.job != nil {
		for _, m := range r.job.met {
			if m.other == 0 { // the other job had locked the claim file, but had not yet written its run number
				k.wrong(ruleOverlap, "with an unidentified run that had just started", r)
				continue
			}
			k.meet(&k.runs[m.other-1], r, cmp.Or(m.until, r.job.seen))
		}
	}
	if r.code == 64 || r.code == 70 || r.code == 99 { // wrong options, a fault of lockrun's own, a fault of the job's
		k.wrong(ruleWorks, "", r)
	}
	if r.code == 75 && strings.HasPrefix(r.key, "lonely") && !r.older.wary {
		k.wrong(ruleSkip, "nobody else asked for this key", r)
	}
	if r.follows != 0 {
		k.succession(r)
	}
	if r.act.kind == outageAtRelease && r.ended > 0 && r.confirmed() != backends.Succeeded {
		k.wrong(ruleRelease, "", r)
	}
	if r.stopped > 0 && r.job.seen > r.stopped && !k.lostSince(r, false) {
		k.wrong(ruleStop, fmt.Sprint("the job lived on for ", r.job.seen-r.stopped), r)
	}
	if gone := cmp.Or(r.gone, k.now); r.ended > 0 && gone > r.ended+killBound+k.slack {
		k.wrong(ruleGone, fmt.Sprintf("something was alive for %v after lockrun's end", gone-r.ended), r)
	}
}

// meet judges one overlap.
func (k *checker) meet(older, newer *run, until time.Duration) {
	k.spoiled[older.n], k.spoiled[newer.n] = true, true
	if why := k.excuse(older, newer, until); why != "" {
		k.excused[why]++
		return
	}

	what := fmt.Sprintf("for %v; the machine was late by %v", until-newer.job.start, k.lateAround(newer.job.start))
	for _, w := range k.windows {
		if older.isHitBy(w) && w.from <= until && older.began <= cmp.Or(w.to, k.now) {
			what += fmt.Sprintf("; %s from %v to %v", w.fault, w.from, w.to)
		}
	}
	k.wrong(ruleOverlap, what, older, newer)
}

// excuse returns why the contract allows an overlap, or "".
//
// Nobody can help a tree that was frozen as a whole, together with its guard, until it goes on. A store that forgets, or is
// made to, tells a holder at its next beat; a frozen lockrun has none, so its guard goes by the lease. And a machine that
// does not let a guard run for longer than the margin between KILL and the end of a lease is, for that long, one that is frozen.
func (k *checker) excuse(older, newer *run, until time.Duration) string {
	until = min(until, cmp.Or(older.gone, until)) // the newer one may have been stopped itself, and have seen the older one's end late
	for _, r := range []*run{older, newer} {
		if r.act.kind == freezeTree && r.act.from <= newer.job.start && until <= cmp.Or(r.act.to, k.now)+killBound+k.slack {
			return freezeTree
		}
		if strings.Contains(r.stderr, ", so a run that falls back ") {
			return "the fallback did not answer"
		}
	}

	told := older.ttl / 2
	if older.act.kind == stopRun {
		told = older.ttl
	}

	// A store that is split in two may serve both to the end. One that has only lost an entry must tell one of them.
	neitherTold := older.confirmed() != "" && !older.warnedOfLoss() && newer.confirmed() != ""
	unnoticed := neitherTold && newer.job.start < until && k.spoiled[newer.n]
	for _, w := range k.windows {
		if w.key != "" && unnoticed {
			continue
		}

		to := cmp.Or(w.to, k.now)
		if w.forgets && older.isHitBy(w) && older.began <= to && w.from <= newer.job.start && until <= to+told+killBound+k.slack {
			return w.fault
		}
	}
	margin := min(max(older.ttl/20, 20*time.Millisecond), time.Second) // see docs/design.md
	if late := k.lateAround(newer.job.start); late > margin && until-newer.job.start <= 2*late {
		return "the machine was late"
	}
	return ""
}

// lateAround is how late the machine was at most within a second.
func (k *checker) lateAround(at time.Duration) (most time.Duration) {
	for _, d := range k.late {
		if d.at >= at-time.Second && d.at-d.by <= at+time.Second {
			most = max(most, d.by)
		}
	}
	return most
}

// tokens rise from grant to grant, and so, as nobody overlaps, from start to start. A run whose lease the store forgot may begin its job
// only after that of a later grant.
func (k *checker) tokens(rs []*run) {
	slices.SortFunc(rs, func(a, b *run) int { return cmp.Compare(a.job.start, b.job.start) })
	most := rs[0]
	for _, r := range rs[1:] {
		if r.job.token > most.job.token {
			most = r
		} else if k.excuse(most, r, r.job.start) == "" && k.excuse(r, most, r.job.seen) == "" {
			k.wrong(ruleToken, "a token did not rise", most, r)
		}
	}
}

// updates: each job adds one to a counter, so what is written rises, unless two did it at once.
func (k *checker) updates(rs []*run) {
	rs = slices.DeleteFunc(slices.Clone(rs), func(r *run) bool { return r.job.wrote == 0 })
	slices.SortFunc(rs, func(a, b *run) int { return cmp.Compare(a.job.wroteAt, b.job.wroteAt) })
	for i := 1; i < len(rs); i++ {
		if last, r := rs[i-1], rs[i]; r.job.wrote <= last.job.wrote && !k.spoiled[r.n] && !k.spoiled[last.n] {
			k.wrong(ruleUpdate, fmt.Sprintf("%d was written after %d", r.job.wrote, last.job.wrote), last, r)
		}
	}
}

// repeats: no job starts after its run id has succeeded, and no standby after it has failed.
func (k *checker) repeats(rs []*run) {
	for _, first := range rs {
		for _, r := range rs {
			switch outcome := first.confirmed(); {
			case outcome == "" || r.job == nil || r.job.start <= first.job.start || k.forgotten(first, r):
			case r.older.hasty && strings.Contains(first.stderr, "has run twice"): // its report came late, and says so
			case outcome == backends.Succeeded:
				k.wrong(ruleOnce, "it ran again", first, r)
			case r.key == "standby" && first.act.kind != storm && !k.lostSince(first, true):
				k.wrong(ruleStandby, fmt.Sprint("it ran again after the outcome ", outcome), first, r)
			}
		}
	}
}

// forgotten reports whether a done-mark may have been lost or removed between two runs.
func (k *checker) forgotten(first, second *run) bool {
	return slices.ContainsFunc(k.windows, func(w window) bool {
		between := min(first.began, second.began) <= cmp.Or(w.to, k.now) && w.from <= second.job.start
		return (w.forgets || w.dropsMarks) && w.hits(first.key) && between
	})
}
