package state

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Log holds the records of finished runs. The newest are stored in the key's document, and older
// ones in separate documents called pages.
type Log struct {
	Recent []string `json:"-"`               // JSON-encoded records, oldest first
	First  int      `json:"first,omitempty"` // pages First to Next-1 exist
	Next   int      `json:"next,omitempty"`
	Runs   int      `json:"keep,omitempty"` // number of run records to retain; the same limit applies to refusals

	// LastSuccess is kept regardless of how many failures follow it, so that reports can always
	// show when the job last succeeded.
	LastSuccess     *backends.Record `json:"-"`
	LastSuccessLine storedRecord     `json:"good,omitzero"`

	// LastUnavailable is the last run that could not reach its main store. It is set only in a
	// secondary store that receives copies of run records (--record).
	LastUnavailable     *backends.Record `json:"-"`
	LastUnavailableLine storedRecord     `json:"unanswered,omitzero"`

	// Traces lets health checks report a job as overdue even if it stopped running so long ago that
	// its records have expired. It holds the times and outcomes of those records until the next run
	// is recorded.
	Traces []string `json:"traces,omitempty"`

	// Pinned holds copies of the records that health checks need. Recent has a limited size, so a
	// series of other runs, such as backfills of past ticks, could evict the originals. See
	// log_pinned.go.
	Pinned []string `json:"pinned,omitempty"`

	// Older versions of lockrun copied success records from other stores without marking their run
	// ids as done, so the history must be searched for such records. Only the pages numbered below
	// Unmarked need to be searched. If Unmarked is nil, any page may contain such a record.
	Unmarked *int `json:"unmarked,omitempty"`

	added   []addedRecord // records added since the document was read; see streak.go
	unknown unknown
}

// A history page holds 10 records, and the key's document keeps the latest 5 to 14. This keeps the
// document small, since every renewal rewrites it, while only one run in 10 has to write a page.
const (
	PageSize  = 10
	MinRecent = 5
)

// add appends r, or merges it into an existing record with the same token, and then drops expired
// records.
func (l *Log) add(r backends.Record, k backends.Keep, at Moment) {
	i := l.indexOf(r.Token)
	corrects := i >= 0
	if corrects {
		r = backends.Complete(ParseRecord(l.Recent[i]), r)
		l.Recent[i] = rewrite(l.Recent[i], r)
	} else {
		r = l.Counted(r)
		i = len(l.Recent)
		l.Recent = append(l.Recent, EncodeRecord(r))
	}
	if r.Outcome == backends.Succeeded {
		l.LastSuccess = &r
		l.LastSuccessLine = storedRecord{RawMessage: []byte(l.Recent[i]), parsed: l.LastSuccess}
	}

	l.added = append(l.added, addedRecord{Record: r, corrects: corrects})
	l.pin(r, at)
	l.Runs = k.Runs
	l.expire(k, at)
	l.Traces = nil
}

// Counted returns r with Failures set to the number of consecutive failures. A record copied from
// another store keeps its existing count.
func (l *Log) Counted(r backends.Record) backends.Record {
	if r.Failures == 0 && r.Outcome != backends.Succeeded && !r.Outcome.Note() {
		r.Failures = l.Failures() + 1
	}
	return r
}

// Failures returns the number of consecutive unsuccessful runs. Normally the latest record has this
// number in its Failures field. Records that lack the field are counted one by one.
func (l *Log) Failures() (n int) {
	for _, line := range slices.Backward(l.Recent) {
		switch r := ParseRecord(line); {
		case r.Outcome == backends.Succeeded, r.Failures > 0:
			return n + r.Failures
		case !r.Outcome.Note():
			n++
		}
	}
	return n
}

// about returns the most recent job description in the log. It searches backwards because manual
// runs often have no description.
func (l *Log) about() string {
	for _, line := range slices.Backward(l.Recent) {
		if strings.Contains(line, `"about":"`) {
			return ParseRecord(line).About
		}
	}
	return ""
}

// expire drops records that exceed the retention limits. The newest record is always kept, so that
// a job that failed and never ran again does not appear healthy.
func (l *Log) expire(k backends.Keep, at Moment) {
	for len(l.Recent) > 1 && (len(l.Recent) > k.Runs || Expired(ParseRecord(l.Recent[0]), k, at)) {
		l.Traces = append(l.Traces, EncodeRecord(trace(ParseRecord(l.Recent[0]))))
		l.Recent = l.Recent[1:]
	}
}

// trace reduces r to the fields needed to work out when the job is due.
func trace(r backends.Record) backends.Record {
	return backends.Record{Key: r.Key, Token: r.Token, Slot: r.Slot, Outcome: r.Outcome,
		StartedAt: r.StartedAt, EndedAt: r.EndedAt, Schedule: r.Schedule, Zone: r.Zone}
}

// Newest returns the last record in the document that matches, or nil.
func (l *Log) Newest(match func(backends.Record) bool) *backends.Record {
	for _, line := range slices.Backward(l.Recent) {
		if r := ParseRecord(line); match(r) {
			return &r
		}
	}
	return nil
}

// Records returns the records in the key's document, most recently written first. The last success
// is always included.
func (l *Log) Records() (all []backends.Record) {
	for _, line := range slices.Backward(l.Recent) {
		all = append(all, ParseRecord(line))
	}

	succeeded := func(r backends.Record) bool { return r.Outcome == backends.Succeeded }
	if l.LastSuccess != nil && !slices.ContainsFunc(all, succeeded) {
		all = append(all, *l.LastSuccess)
	}
	return all
}

// All returns every record in the key's document, including the copies that outlast the retention
// limits. The result is unordered, and may contain duplicates.
func (l *Log) All() []backends.Record {
	all := append(l.Records(), l.PinnedOnly()...)
	if l.LastSuccess != nil {
		all = append(all, *l.LastSuccess)
	}
	return all
}

// lastEnd returns the latest end time of a recorded run. That run need not have been recorded last.
func (l *Log) lastEnd() (last time.Time) {
	for _, r := range l.All() {
		last = schedule.Latest(last, r.EndedAt)
	}
	return last
}

// recordDeaths adds a crash record to the log for each lease holder that is known to be dead.
//
// The record fixes the time of the crash. Without a record, reports use the current time until the
// lease expires, so the crash would look like the key's latest result even after later runs had
// finished.
func (l *Log) recordDeaths(key string, slots []Slot, k backends.Keep, at Moment) {
	for i := range slots {
		if slot := &slots[i]; !slot.Recorded && !slot.Released && !slot.Provisional && slot.Died(at) {
			slot.Recorded = true
			l.add(slot.CrashRecord(key, at), k, at)
		}
	}
}

// Expired reports whether a record is too old to be retained.
func Expired(r backends.Record, k backends.Keep, at Moment) bool {
	return r.EndedAt.Before(at.Early.Add(-k.Age))
}

// indexOf returns the index in Recent of the record with this token, or -1. Token 0 means "no
// token" and never matches.
func (l *Log) indexOf(token int64) int {
	if token == 0 {
		return -1
	}

	return slices.IndexFunc(l.Recent, func(line string) bool {
		var record struct {
			Token int64 `json:"token"`
		}
		_ = json.Unmarshal([]byte(line), &record) // a damaged line has no token
		return record.Token == token
	})
}

// Find returns the record in l.Recent that has the given fencing token, or nil.
func (l *Log) Find(token int64) *backends.Record {
	if i := l.indexOf(token); i >= 0 {
		r := ParseRecord(l.Recent[i])
		return &r
	}
	return nil
}

// NoteUnmarked sets l.Unmarked, if it is unset, to the first history page that will contain only
// records added from now on.
//
// Older versions of lockrun recorded some successes without marking the run id as done. Such
// records can only be on the pages before l.Unmarked, so a search for them can skip the rest.
func (l *Log) NoteUnmarked() {
	if l.Unmarked == nil {
		l.Unmarked = new(l.Next + (len(l.Recent)+PageSize-1)/PageSize)
	}
}

// Dated returns r with any missing start or end time set to the store's current time.
func Dated(r backends.Record, at Moment) backends.Record {
	if r.StartedAt.IsZero() {
		r.StartedAt = at.Now
	}
	if r.EndedAt.IsZero() {
		r.EndedAt = at.Now
	}
	return r
}

// FullPage returns the contents of the next history page, or nil if there are too few records to
// fill it.
func (l *Log) FullPage() []byte {
	if len(l.Recent) < PageSize+MinRecent {
		return nil
	}
	return []byte(strings.Join(l.Recent[:PageSize], "\n"))
}

// DropPaged removes records from l.Recent once they have been archived in history page n, whose
// stored content is page. A record stays unless the page has an identical copy, because another
// host may have archived an outdated version.
func (l *Log) DropPaged(n int, page []byte) {
	if n != l.Next {
		return // another process has already handled this page
	}

	have := strings.Split(string(page), "\n")
	l.Recent = slices.DeleteFunc(l.Recent, func(line string) bool { return slices.Contains(have, line) })
	l.Next++
}

// FirstNeeded returns the number of the oldest page needed to retain the newest n records.
func (l *Log) FirstNeeded(n int) int {
	if len(l.Recent) >= n {
		return l.Next
	}
	return max(l.First, l.Next-1-(n-1)/PageSize)
}
