package state

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// Log has the records of finished runs: the newest in the key's document, the others in pages.
type Log struct {
	Recent []string `json:"-"`               // each a record in JSON, oldest first
	First  int      `json:"first,omitempty"` // pages First to Next-1 exist
	Next   int      `json:"next,omitempty"`
	Runs   int      `json:"keep,omitempty"` // how many records are kept, and as many refusals

	// Good is the last success. It is kept however many failures came after it, since people ask when a job last succeeded.
	LastSuccess     *backends.Record `json:"-"`
	LastSuccessLine storedRecord     `json:"good,omitzero"`

	// Unanswered is the last run that could not reach its main store. Only a --record-to store has such records.
	LastUnavailable     *backends.Record `json:"-"`
	LastUnavailableLine storedRecord     `json:"unanswered,omitzero"`

	// Traces are the times and outcomes of the records that have expired since the last run. Without them, a job that
	// has stopped running would no longer be missed.
	Traces []string `json:"traces,omitempty"`

	// Pinned are records that health needs, although backfills may have pushed them out of Recent. See log_pinned.go.
	Pinned []string `json:"pinned,omitempty"`

	// Unmarked is the page before which copied successes may lack a done-mark. nil: all of them may.
	Unmarked *int `json:"unmarked,omitempty"`

	added   []addedRecord // since the document was read, see streak.go
	unknown unknown
}

// A page has 10 records. The document has 5 to 14: each renewal writes it, and only one release in 10 writes a page.
const (
	PageSize  = 10
	MinRecent = 5
)

// add appends a record, or completes the one with the same token, and forgets old ones.
func (g *Log) add(r backends.Record, k backends.Keep, at Moment) {
	i := g.indexOf(r.Token)
	corrects := i >= 0
	if corrects {
		r = backends.Complete(ParseRecord(g.Recent[i]), r)
		g.Recent[i] = rewrite(g.Recent[i], r)
	} else {
		r = g.Counted(r)
		i = len(g.Recent)
		g.Recent = append(g.Recent, EncodeRecord(r))
	}
	if r.Outcome == backends.Succeeded {
		g.LastSuccess = &r
		g.LastSuccessLine = storedRecord{RawMessage: []byte(g.Recent[i]), parsed: g.LastSuccess}
	}

	g.added = append(g.added, addedRecord{Record: r, corrects: corrects})
	g.pin(r)
	g.Runs = k.Runs
	g.expire(k, at)
	g.Traces = nil
}

// Counted fills in the Failures of a record that is about to be added. A record from another store has them already.
func (g *Log) Counted(r backends.Record) backends.Record {
	if r.Failures == 0 && r.Outcome != backends.Succeeded && !r.Outcome.Note() {
		r.Failures = g.Failures() + 1
	}
	return r
}

// Failures returns how many runs in a row have not succeeded. Those of earlier releases carry no count.
func (g *Log) Failures() (n int) {
	for _, line := range slices.Backward(g.Recent) {
		switch r := ParseRecord(line); {
		case r.Outcome == backends.Succeeded, r.Failures > 0:
			return n + r.Failures
		case !r.Outcome.Note():
			n++
		}
	}
	return n
}

// about returns the last description that a run had. A run by hand often has none.
func (g *Log) about() string {
	for _, line := range slices.Backward(g.Recent) {
		if strings.Contains(line, `"about":"`) {
			return ParseRecord(line).About
		}
	}
	return ""
}

// expire forgets old records. The newest stays, so that a job which failed and never ran again does not look healthy.
func (g *Log) expire(k backends.Keep, at Moment) {
	for len(g.Recent) > 1 && (len(g.Recent) > k.Runs || Expired(ParseRecord(g.Recent[0]), k, at)) {
		g.Traces = append(g.Traces, EncodeRecord(trace(ParseRecord(g.Recent[0]))))
		g.Recent = g.Recent[1:]
	}
}

// trace returns as much of a record as tells when the job is due.
func trace(r backends.Record) backends.Record {
	return backends.Record{Key: r.Key, Token: r.Token, Slot: r.Slot, Outcome: r.Outcome,
		StartedAt: r.StartedAt, EndedAt: r.EndedAt, Schedule: r.Schedule, Zone: r.Zone}
}

// Newest returns the last record in the document that matches, or nil.
func (g *Log) Newest(match func(backends.Record) bool) *backends.Record {
	for _, l := range slices.Backward(g.Recent) {
		if r := ParseRecord(l); match(r) {
			return &r
		}
	}
	return nil
}

// Records returns those in the document, the last written first. The last success is among them, however old.
func (g *Log) Records() (all []backends.Record) {
	for _, line := range slices.Backward(g.Recent) {
		all = append(all, ParseRecord(line))
	}

	succeeded := func(r backends.Record) bool { return r.Outcome == backends.Succeeded }
	if g.LastSuccess != nil && !slices.ContainsFunc(all, succeeded) {
		all = append(all, *g.LastSuccess)
	}
	return all
}

// recordDeaths records the crashes of holders that are known to have died. Until then such a crash is dated now, so it would
// seem newer than all runs in the other slots.
func (g *Log) recordDeaths(key string, slots []Slot, k backends.Keep, at Moment) {
	for i := range slots {
		if l := &slots[i]; !l.Recorded && !l.Released && !l.Provisional && l.Died(at) {
			l.Recorded = true
			g.add(l.CrashRecord(key, at), k, at)
		}
	}
}

// Expired reports whether a record is too old to be retained.
func Expired(r backends.Record, k backends.Keep, at Moment) bool {
	return r.EndedAt.Before(at.Early.Add(-k.Age))
}

// indexOf returns the position of a token's record in Recent, or -1. Token 0 stands for none, and is never found.
func (g *Log) indexOf(token int64) int {
	if token == 0 {
		return -1
	}

	return slices.IndexFunc(g.Recent, func(line string) bool {
		var record struct {
			Token int64 `json:"token"`
		}
		_ = json.Unmarshal([]byte(line), &record) // a damaged line has no token
		return record.Token == token
	})
}

// Find returns the record of a token if the document has it.
func (g *Log) Find(token int64) *backends.Record {
	if i := g.indexOf(token); i >= 0 {
		r := ParseRecord(g.Recent[i])
		return &r
	}
	return nil
}

// NoteUnmarked remembers in which pages the records so far will end up.
func (g *Log) NoteUnmarked() {
	if g.Unmarked == nil {
		g.Unmarked = new(g.Next + (len(g.Recent)+PageSize-1)/PageSize)
	}
}

// Dated returns the record with the times that its writer left to the store.
func Dated(r backends.Record, at Moment) backends.Record {
	if r.StartedAt.IsZero() {
		r.StartedAt = at.Now
	}
	if r.EndedAt.IsZero() {
		r.EndedAt = at.Now
	}
	return r
}

// FullPage is the text for the next page, nil if there are too few records.
func (g *Log) FullPage() []byte {
	if len(g.Recent) < PageSize+MinRecent {
		return nil
	}
	return []byte(strings.Join(g.Recent[:PageSize], "\n"))
}

// DropPaged removes the records that page n has by now. page is what the store has under that name, which another host
// may have written from an earlier document. A record that was completed since differs from its line there, and stays.
func (g *Log) DropPaged(n int, page []byte) {
	if n != g.Next {
		return // somebody else did it
	}

	have := strings.Split(string(page), "\n")
	g.Recent = slices.DeleteFunc(g.Recent, func(l string) bool { return slices.Contains(have, l) })
	g.Next++
}

// FirstNeeded is the oldest page with one of the newest n records.
func (g *Log) FirstNeeded(n int) int {
	if len(g.Recent) >= n {
		return g.Next
	}
	return max(g.First, g.Next-1-(n-1)/PageSize)
}
