package storeset

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
)

// This file recognises the same run in different stores. Runs are matched by owner ID, because each
// store issues its own fencing tokens. Records from older lockrun versions have no owner ID, so
// they are matched heuristically by process and timestamps.

// identity holds the fields that are compared to decide whether leases or records from different
// stores belong to the same run.
type identity struct {
	owner          string
	process        process
	token          int64
	started, ended time.Time // zero for a lease, because its process is still running
}

type process struct {
	key, host string
	pid       int
}

func leaseIdentity(s *backends.State) identity {
	return identity{owner: s.Owner, process: process{s.Key, s.Host, s.PID}, token: s.Token}
}

func recordIdentity(r *backends.Record) identity {
	return identity{owner: r.Owner, process: process{r.Key, r.Host, r.PID}, token: r.Token, started: r.StartedAt, ended: r.EndedAt}
}

func (a identity) same(b identity) bool {
	if a.owner != "" && b.owner != "" {
		return a.owner == b.owner
	}

	// The same host and PID do not prove that a and b are the same run, because containers reuse
	// PIDs quickly. The fencing tokens or the times must match too.
	apart := min(a.started.Sub(b.started).Abs(), a.ended.Sub(b.ended).Abs())
	sameToken := a.token != 0 && a.token == b.token

	return a.process == b.process && (sameToken || apart < survey.ClocksApart)
}

// SameRun reports whether one run holds both leases.
func SameRun(a, b backends.State) bool {
	held := a.State == backends.Held && b.State == backends.Held
	sameSlot := a.Slot != nil && b.Slot != nil && *a.Slot == *b.Slot
	certain := a.Owner != "" && b.Owner != ""

	return held && (certain || sameSlot) && leaseIdentity(&a).same(leaseIdentity(&b))
}

// unite merges two lists of records and sorts the result from newest to oldest. Records that
// describe the same run are combined into one.
func unite(first, more []backends.Record) []backends.Record {
	if len(more) == 0 {
		return first
	}

	known := map[process][]int{}
	for i := range first {
		p := recordIdentity(&first[i]).process
		known[p] = append(known[p], i)
	}

	for _, r := range more {
		id := recordIdentity(&r)
		candidates := known[id.process]

		match := slices.IndexFunc(candidates, func(i int) bool {
			return first[i].Outcome.Refusal() == r.Outcome.Refusal() && id.same(recordIdentity(&first[i]))
		})
		if match < 0 {
			first = append(first, r)
		} else {
			complete(&first[candidates[match]], r)
		}
	}
	slices.SortStableFunc(first, core.NewestFirst)

	return first
}

// complete fills in missing details of the record `own`, using another store's record of the same
// run.
func complete(own *backends.Record, other backends.Record) {
	if own.Outcome == backends.Crashed && other.Outcome != backends.Crashed {
		// The run only appears to have crashed, because its result reached only the other store.
		*own = backends.Complete(*own, other)
	}

	if own.RunID == "" && other.RunID != "" && own.Token == other.Token { // lockrun 0.1.0 wrote the run id only to the record store
		own.RunID, own.Attempt = other.RunID, other.Attempt
	}
}
