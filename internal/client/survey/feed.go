package survey

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
)

// Data can reach the store some time after a run has ended. These constants are the longest delays
// that a Feed allows for, by kind of data.
const (
	lateRun        = 10 * time.Minute   // the record of a finished run
	lateRefusal    = 30 * time.Second   // the record of a run that was refused the lease
	lateOutput     = 5 * time.Second    // the job's output
	lateCorrection = 7 * 24 * time.Hour // the actual result of a run that was recorded as crashed
)

// Feed polls a store for new records, reading only what may have changed. It keeps a small amount
// of state per key and per recent record.
type Feed struct {
	Selection  core.Selection
	First      func(e *core.Entry, keys int) core.Depth // how much to read of a key that is new to the feed
	Rescan     time.Duration                            // how often to check an unchanged key for new refusal records
	Hosts      bool                                     // include the data that roster.Hosts needs in each entry
	Unresolved bool                                     // include the unresolved runs in each entry

	polls int
	keys  map[string]progress
	seen  map[uint64]sighting // records already delivered, keyed by ID(record)
}

// Everything is a value for Feed.First that reads all records.
func Everything(*core.Entry, int) core.Depth {
	return core.Depth{Runs: &time.Time{}, Refusals: &time.Time{}}
}

// Lately, when used as Feed.First, limits the first poll of a key to the last few minutes of its
// history. That is the minimum, because later polls reread those minutes to catch late writes, and
// would report the existing records as new if the first poll had skipped them.
func Lately(e *core.Entry, _ int) core.Depth {
	p := progress{runs: e.At.Unix(), refusals: e.At.Unix()}
	return core.Depth{Runs: new(p.since(false)), Refusals: new(p.since(true))}
}

// progress tracks how much of a key's history the feed has read. Times are Unix seconds on the
// store's clock.
type progress struct {
	revision       uint64
	runs, refusals int64
	poll           int
	newest, gone   int64 // the tokens of the last finished run, and of the last run removed by `lockrun forget`

	began, forgotten int64 // Entry.Began and the time of the last `lockrun forget`, in Unix microseconds
	roster           *core.Roster
	silent           bool // one of the key's hosts has stopped requesting ticks (roster.Silent)

	// skip is the refusal of the key's health.ManualSkip. Later polls do not read it again, so the
	// feed adds it to their Entry.Records.
	skip *backends.Record
}

type sighting struct {
	outcome backends.Outcome
	until   int64 // the Unix time until which a poll may return the record again
}

// News is a record that is new, or whose outcome has changed since the feed delivered it.
type News struct {
	*backends.Record
	Correction bool // the outcome has changed since the last delivery, for example from crashed to lost
}

// AllNew treats every record of e as new, and wraps each in a [News]. It is for callers that read
// once instead of polling.
func AllNew(e *core.Entry) []News {
	all := make([]News, len(e.Records))
	for i := range all {
		all[i].Record = &e.Records[i]
	}

	return all
}

var seed = maphash.MakeSeed()

// ID returns a hash that identifies the run described by r. The hash is valid only within this
// process. If Owner is set, records of the same run from different stores have the same ID.
func ID(r *backends.Record) uint64 {
	type identity struct {
		key, holder string
		token, at   int64
		pid         int
		owner       string
		refusal     bool
	}

	if r.Owner != "" {
		return maphash.Comparable(seed, identity{key: r.Key, owner: r.Owner, refusal: r.Outcome.Refusal()})
	}
	if r.Token != 0 {
		return maphash.Comparable(seed, identity{key: r.Key, token: r.Token})
	}
	return maphash.Comparable(seed, identity{key: r.Key, holder: r.Holder, at: r.StartedAt.UnixMicro(), pid: r.PID})
}

// Poll calls deliver with each key and its new records. If Poll fails, the next call delivers the
// records that were missed.
func (f *Feed) Poll(ctx context.Context, from core.Surveyor, deliver func(*core.Entry, []News)) error {
	if f.keys == nil {
		f.keys, f.seen = map[string]progress{}, map[uint64]sighting{}
	}
	f.polls++

	sel := f.Selection
	sel.History = f.depth
	if f.Hosts {
		sel.Roster = f.needsRoster
	}

	var began time.Time
	sel.Polling, sel.Unresolved = true, f.Unresolved
	for e, err := range from.Survey(ctx, sel) {
		if err != nil {
			return err
		}
		if began.IsZero() {
			began = e.At
		}

		f.noteForgetting(e)
		if f.Hosts {
			e.Roster = roster.Merge(e.Roster, f.keys[e.Key].roster)
		}

		news := f.news(e)
		if skip := f.keys[e.Key].skip; skip != nil {
			e.Records = append(slices.Clip(e.Records), *skip)
		}

		deliver(e, news)
		f.advance(e)
	}

	maps.DeleteFunc(f.keys, func(_ string, p progress) bool { return p.poll != f.polls })
	maps.DeleteFunc(f.seen, func(_ uint64, s sighting) bool { return s.until < began.Unix() })

	return nil
}

// since returns the time from which the next poll must read the history. The time applies to
// refused runs if refusal is true, and to finished runs otherwise. Each poll overlaps the previous
// one, because records can be written late.
func (p progress) since(refusal bool) time.Time {
	if refusal {
		return time.Unix(p.refusals, 0).Add(-lateRefusal)
	}
	return time.Unix(p.runs, 0).Add(-lateRun)
}

// rescan reports whether to reread the records of runs that were refused the lease. It returns true
// if the key's revision has changed, and also once every f.Rescan, because recording a refusal does
// not change the revision.
func (f *Feed) rescan(e *core.Entry, p progress) bool {
	return e.Revision != p.revision || e.At.Sub(time.Unix(p.refusals, 0)) >= f.Rescan
}

// needsRoster reports whether this poll must read the key's roster, the list of hosts that request
// the key.
//
// The feed updates its cached roster from new run records, but only a reread shows that an operator
// has removed a host. The feed rereads periodically and when the key changes. If a host has stopped
// sending requests (p.silent), the feed rereads at every poll.
func (f *Feed) needsRoster(e *core.Entry) bool {
	p, known := f.keys[e.Key]
	return !known || p.silent || (p.roster != nil && f.rescan(e, p))
}

// depth returns how far back this poll must read a key's history.
//
// Two stores may have recorded the same run with slightly different times because of clock skew.
// depth goes back an extra ClocksApart, so that the poll reads both records and can merge them.
func (f *Feed) depth(e *core.Entry, keys int) (d core.Depth) {
	p, known := f.keys[e.Key]
	if !known {
		return f.First(e, keys)
	}

	if e.Revision != p.revision {
		d.Runs = new(p.since(false).Add(-ClocksApart))
	}
	if f.rescan(e, p) {
		d.Refusals = new(p.since(true).Add(-ClocksApart))
	}

	return d
}

func (f *Feed) news(e *core.Entry) (all []News) {
	p := f.keys[e.Key]
	for _, r := range lastOfEachRun(e.Records) {
		if r.EndedAt.Before(p.since(r.Outcome.Refusal())) {
			continue
		}

		id := ID(r)
		before, seen := f.seen[id]
		if before.outcome != r.Outcome {
			all = append(all, News{Record: r, Correction: seen})
		}

		until := r.EndedAt.Add(lateRun + time.Second)
		if r.Token != 0 && !r.Outcome.Released() {
			until = r.EndedAt.Add(lateCorrection)
		}
		if until.After(e.At) {
			f.seen[id] = sighting{outcome: r.Outcome, until: until.Unix()}
		}
	}

	return all
}

// lastOfEachRun keeps only the latest record of each run.
//
// A run can have two records: if the store grants a lease so slowly that it has expired when the
// response arrives, the run acquires a second lease, and each lease leaves a record. With both
// records, every poll would report that the run's outcome had changed.
func lastOfEachRun(records []backends.Record) (last []*backends.Record) {
	places := make(map[uint64]int, len(records))
	for i := range records {
		r := &records[i]
		id := ID(r)

		if at, known := places[id]; !known {
			places[id] = len(last)
			last = append(last, r)
		} else if r.EndedAt.After(last[at].EndedAt) {
			last[at] = r
		}
	}

	return last
}

func (f *Feed) advance(e *core.Entry) {
	p := f.keys[e.Key]
	if f.rescan(e, p) {
		p.refusals = e.At.Unix()
	}
	p.revision, p.runs, p.poll = e.Revision, e.At.Unix(), f.polls
	if f.Hosts {
		p.roster = roster.Of(e)
		p.silent = slices.ContainsFunc(roster.Hosts(e), func(h roster.Host) bool { return h.State == roster.Silent })
	}

	p.skip = nil
	if skip := health.ManualSkipOf(e); skip != nil {
		p.skip = &skip.Refusal
	}

	for _, r := range e.Recent {
		p.newest = max(p.newest, r.Token)
	}
	if !e.Began.IsZero() {
		p.began = e.Began.UnixMicro()
	}

	if len(e.Recent) > 0 && e.Recent[0].Outcome != backends.Succeeded && e.At.Sub(e.Recent[0].EndedAt) < lateOutput {
		p.revision++ // force the next poll to reread the key, because the run's output may be stored late
	}
	f.keys[e.Key] = p
}

// fewestRecent is the minimum number of runs that a store returns in Entry.Recent, if the key has
// had that many. A shorter list is therefore the key's entire history.
const fewestRecent = 5

// noteForgetting detects that the key was deleted with `lockrun forget` and recreated since the
// last poll, so that [Feed.Gone] can report the old records as deleted.
//
// A recreated key has a later creation time, e.Began. If the stored document lacks e.Began,
// noteForgetting instead checks whether all previously seen runs have disappeared from the key's
// history.
func (f *Feed) noteForgetting(e *core.Entry) {
	p, known := f.keys[e.Key]
	seen := func(r backends.Record) bool { return r.Token != 0 && r.Token <= p.newest }
	older := func(r backends.Record) bool { return r.EndedAt.Before(e.Began) } // an additional store can still have records from before e.Began

	switch {
	case !known:
		return
	case !e.Began.IsZero() && e.Began.UnixMicro() > p.began && !slices.ContainsFunc(e.Recent, older):
		p.forgotten, p.roster = e.Began.UnixMicro(), nil
	case e.Began.IsZero() && p.gone < p.newest && len(e.Recent) < fewestRecent && !slices.ContainsFunc(e.Recent, seen):
		p.forgotten, p.gone = time.Unix(p.runs, 0).UnixMicro(), p.newest
	}

	f.keys[e.Key] = p
}

// Gone reports whether r has been deleted from the store together with its key, as of the latest
// poll.
func (f *Feed) Gone(r *backends.Record) bool {
	p, known := f.keys[r.Key]
	tokenForgotten := r.Token != 0 && r.Token <= p.gone
	endedBeforeForget := p.forgotten > 0 && r.EndedAt.UnixMicro() < p.forgotten

	return !known || tokenForgotten || endedBeforeForget
}
