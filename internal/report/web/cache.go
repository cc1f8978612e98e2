package web

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// These limits keep the cache at about 20 MB. Every job keeps its newest records, however busy the
// others are.
const (
	maxRuns     = 30_000
	maxRefusals = 10_000
	minPerKey   = 30
	maxPerGroup = 1000
	maxOutputs  = 20 // per job
)

// cache holds the records of each job, newest first. Refusals are kept separately, so that they
// cannot crowd out runs.
type cache map[bucket][]*backends.Record

type bucket struct {
	job     string
	refused bool
}

func newestFirst(a, b *backends.Record) int { return b.EndedAt.Compare(a.EndedAt) }

// add appends records to a job's buckets, which remain unsorted until tidy is called.
func (c cache) add(job string, records []backends.Record) {
	for _, r := range slices.Backward(records) { // r is a copy, so it does not pin the whole slice
		at := bucket{job: job, refused: r.Outcome.Refusal()}
		c[at] = append(c[at], &r)

		if job != r.Key && len(c[at]) > 2*maxPerGroup {
			all := tidied(c[at])
			c[at] = slices.Clone(all[:min(len(all), maxPerGroup)])
		}
	}
}

// tidy sorts each bucket, and drops the records for which gone returns true. If the cache exceeds
// its limits, it also drops the oldest records.
func (c cache) tidy(gone func(*backends.Record) bool) {
	for at, records := range c {
		c[at] = slices.DeleteFunc(tidied(records), gone)
		if len(c[at]) == 0 {
			delete(c, at)
		}
	}

	c.trim(false, maxRuns)
	c.trim(true, maxRefusals)
}

// undoMarks amends the done-marks that the audit entry act has revoked. The store amends its own
// record in place, but a poll rereads only the records of the last few minutes.
func (c cache) undoMarks(job string, act *backends.Record) {
	if act.Outcome != backends.Forgotten || act.RunID == "" {
		return
	}

	records := c[bucket{job: job}]
	for i, r := range records {
		isRevoked := r.Key == act.Key && r.RunID == act.RunID && r.EndedAt.Before(act.EndedAt)
		if isRevoked && health.IsMark(r) && !health.IsUndoneMark(r) {
			records[i] = new(*r) // copy, because a request may be reading r
			records[i].Reason = reason.Undone(r.Reason)
		}
	}
}

// tidied returns records sorted newest first, keeping only the most recently added record of each
// run and only the newest maxOutputs outputs.
func tidied(records []*backends.Record) (all []*backends.Record) {
	seen := map[uint64]bool{}
	for _, r := range slices.Backward(records) {
		id := survey.ID(r)
		if !seen[id] {
			all = append(all, r)
		}
		seen[id] = true
	}
	slices.SortFunc(all, func(a, b *backends.Record) int { return cmp.Or(newestFirst(a, b), cmp.Compare(b.Token, a.Token)) })

	outputs := 0
	for i, r := range all {
		if r.Output == "" {
			continue
		}

		outputs++
		if outputs > maxOutputs {
			all[i] = new(*r) // copy, because a request may be reading r
			all[i].Output = ""
		}
	}

	return all
}

// trim drops the oldest runs or refusals once their number exceeds limit by an eighth. The newest
// minPerKey records of each job are exempt, and are not counted.
func (c cache) trim(refused bool, limit int) {
	var ends []int64
	for at, records := range c {
		if at.refused == refused {
			for _, r := range records[min(minPerKey, len(records)):] {
				ends = append(ends, r.EndedAt.UnixMicro())
			}
		}
	}
	if len(ends) < limit+limit/8 {
		return
	}
	slices.Sort(ends)
	oldest := time.UnixMicro(ends[len(ends)-limit])
	for at, records := range c {
		if at.refused == refused {
			n := min(minPerKey, len(records))
			for n < len(records) && !records[n].EndedAt.Before(oldest) {
				n++
			}
			c[at] = slices.Clone(records[:n])
		}
	}
}
