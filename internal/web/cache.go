package web

import (
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// These limits keep the cache at about 20 MB. Every key keeps its newest records, however busy the others are.
const (
	maxRuns     = 30_000
	maxRefusals = 10_000
	minPerKey   = 30
)

// cache holds the records of each key, newest first. Refusals are kept separately, so that they cannot crowd out runs.
type cache map[bucket][]*backends.Record

type bucket struct {
	key     string
	refused bool
}

// recordID identifies a record within its bucket. A refusal has no token, so it needs the other fields.
type recordID struct {
	token  int64
	at     time.Time
	holder string
	pid    int
}

func idOf(r *backends.Record) recordID {
	if r.Token != 0 {
		return recordID{token: r.Token}
	}
	return recordID{at: r.StartedAt, holder: r.Holder, pid: r.PID}
}

func newest(a, b *backends.Record) int { return b.EndedAt.Compare(a.EndedAt) }

// add merges records into the cache. It calls count for each one that is new or has changed its outcome.
func (c cache) add(records []backends.Record, count func(r *backends.Record, correction bool)) {
	found := cache{}
	for _, r := range records { // copied, so that one cached record does not pin the whole slice
		at := bucket{r.Key, r.Outcome.Refusal()}
		found[at] = append(found[at], &r)
	}
	for at, some := range found {
		known, seen := map[recordID]*backends.Record{}, map[recordID]bool{}
		for _, r := range c[at] {
			known[idOf(r)] = r
		}
		var all []*backends.Record
		for _, r := range slices.Concat(some, c[at]) {
			m := idOf(r)
			if seen[m] {
				continue
			}
			if before := known[m]; before == nil || before.Outcome != r.Outcome {
				count(r, before != nil)
			}
			seen[m], all = true, append(all, r)
		}
		slices.SortStableFunc(all, newest)
		c[at] = all
	}
	c.trim(false, maxRuns)
	c.trim(true, maxRefusals)
}

// trim drops the oldest records if there are too many.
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

// jobs returns all jobs with their current state, worst first.
func (c cache) jobs(states []backends.State, now time.Time) []*Job {
	byKey := map[string]*Job{}
	job := func(key string) *Job {
		if byKey[key] == nil {
			byKey[key] = &Job{Key: key, Slots: 1}
		}
		return byKey[key]
	}
	for at, records := range c {
		job(at.key).addRecords(records)
	}
	for i := range states {
		job(states[i].Key).addState(&states[i], now)
	}
	jobs := slices.Collect(maps.Values(byKey))
	for _, j := range jobs {
		j.assess(now)
	}
	slices.SortFunc(jobs, worst)
	return jobs
}
