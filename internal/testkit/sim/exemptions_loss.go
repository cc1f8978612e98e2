package sim

import (
	"slices"
	"strings"
	"time"
)

// This file has the excuse of data loss. It covers only the writes that a server has really undone, and a run's start only
// until that run has reported its end.

// undone is a write that a server has lost.
type undone struct {
	change
	in     *server
	lostAt time.Duration
}

// isIn reports whether the write was to a document in one of these folders.
func (u undone) isIn(folders ...string) bool {
	folder, _, _ := strings.Cut(u.before.Name, "/")
	return slices.Contains(folders, folder)
}

// The folders that the judge tells apart.
const (
	ofKeys     = "k"
	ofRunIDs   = "r"
	ofTicks    = "t"
	ofPages    = "h"
	ofRefusals = "s"
	ofPauses   = "p"
)

// lostData applies if a store may have lost writes that were made at some time in made, and did so before until. It is
// for the rules that only ask whether there was such a disturbance.
func (w *world) lostData(made span, until time.Duration) limit {
	return limitIf(slices.ContainsFunc(w.outages, func(o Outage) bool {
		return o.Loses > 0 && o.At <= until && made.meets(span{o.At - o.Loses, o.At})
	}), dataLoss)
}

// lostWrites applies if a store has lost a write of the process until that time.
func (w *world) lostWrites(p *process, until time.Duration) limit {
	return limitIf(slices.ContainsFunc(w.undone, func(u undone) bool { return u.by == p && u.lostAt <= until }), dataLoss)
}

// lostOf returns the writes of a run and its guard to these folders that a store has lost.
func (w *world) lostOf(r *run, folders ...string) []undone {
	return slices.DeleteFunc(slices.Clone(w.undone), func(u undone) bool {
		return (u.by != r.process && u.by != r.guard.heir) || !u.isIn(folders...)
	})
}

// unknown returns when the store does not know of the run because it has lost this write. A later report makes up for that.
func (u undone) unknown(r *run) span {
	if u.at >= r.job.ran.to { // it may have been the report
		return span{u.lostAt, never}
	}
	return span{u.lostAt, r.releasedAt}
}

// lostMarkIn applies if a server may not have known during that time that the run has started, or how it has ended.
func (w *world) lostMarkIn(s *server, r *run, during span) limit {
	hides := func(u undone) bool { return u.in == s && u.unknown(r).meets(during) }
	if slices.ContainsFunc(w.lostOf(r, ofKeys), hides) {
		return dataLoss
	}
	return w.lostCopies(span{r.life.from, during.to}, ofRunIDs, ofTicks)
}

// lostMark is lostMarkIn for any server.
func (w *world) lostMark(r *run, during span) limit {
	return limitIf(slices.ContainsFunc(w.servers, func(s *server) bool { return w.lostMarkIn(s, r, during) != "" }), dataLoss)
}

// lostRecord applies if the main store has lost the record of the run for good.
func (w *world) lostRecord(r *run) limit {
	hides := func(u undone) bool { return u.in.index == 0 && u.unknown(r).has(now()) }
	if slices.ContainsFunc(w.lostOf(r, ofKeys, ofRefusals), hides) {
		return dataLoss
	}
	return w.lostCopies(span{r.life.from, never}, ofPages, ofRefusals)
}

// lostCopies applies if a store has lost a write to these folders during that time, under the hands of its writer. That may have
// made a copy before the loss, and removed the original after it.
func (w *world) lostCopies(during span, folders ...string) limit {
	return limitIf(slices.ContainsFunc(w.undone, func(u undone) bool {
		return u.isIn(folders...) && during.has(u.lostAt) && u.by.life.longer(longestDelay).has(u.lostAt)
	}), dataLoss)
}

// lostToken applies if the run's token may have been given again. That needs a clock that was set back, too.
func (w *world) lostToken(r *run) limit {
	lost := len(w.lostOf(r, ofKeys)) > 0 || w.lostCopies(span{r.life.from, never}, ofPauses) != ""
	return limitIf(lost && w.setBack() > 0, dataLoss)
}
