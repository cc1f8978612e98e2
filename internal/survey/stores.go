// Package survey reads stores for the reports. Stores makes several look like one, and Feed finds what is new.
package survey

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Source is a store as the reports see it.
type Source interface {
	backends.Surveyor
	Name() string
	Now(ctx context.Context) (time.Time, error)
	Close() error
}

// Role is why a report reads a further store.
type Role int

// The roles follow the options that name the store.
const (
	Backend  Role = iota // runs need its lease too
	Record               // it has copies of the records
	Fallback             // runs take its lease if the backend does not answer
)

// Other is a store besides the first.
type Other struct {
	Source
	Role Role
}

// Stores is a Source that adds what other stores know to the answers of the first.
type Stores struct {
	Source
	Others  []Other
	Timeout time.Duration                 // for reading a clock
	Warn    func(format string, a ...any) // about what is left out
}

// Close closes all stores.
func (s *Stores) Close() error {
	err := s.Source.Close()
	for _, o := range s.Others {
		err = errors.Join(err, o.Close())
	}

	return err
}

// Now returns the clock of the first store that answers.
func (s *Stores) Now(ctx context.Context) (time.Time, error) {
	now, err := backends.Within(ctx, s.Timeout, s.Source.Now)
	if err == nil {
		return now, nil
	}

	for _, o := range s.Others {
		now, err := backends.Within(ctx, s.Timeout, o.Now)
		if err == nil {
			return now, nil
		}
	}

	return now, err
}

func (s *Stores) skipped(key string, why error) { s.Warn("left out %q: %v", key, why) }

// unanswered warns of a store that is left out, unless the report itself was cancelled.
func (s *Stores) unanswered(ctx context.Context, err error) {
	if ctx.Err() == nil {
		s.Warn("this report leaves out a store: %v", err)
	}
}

// Survey yields each key once. A key that is held or paused in any store is shown so, since no run would get it.
func (s *Stores) Survey(ctx context.Context, sel backends.Selection) iter.Seq2[*backends.Entry, error] {
	sel.Skipped = s.skipped

	return func(yield func(*backends.Entry, error) bool) {
		others := make(cursors, len(s.Others))
		for i, o := range s.Others {
			next, stop := iter.Pull2(o.Survey(ctx, sel))
			defer stop()

			others[i] = &cursor{Other: o, next: next, failed: func(err error) { s.unanswered(ctx, err) }}
			others[i].advance()
		}

		for e, err := range s.Source.Survey(ctx, sel) {
			if err != nil {
				s.withoutFirst(ctx, sel, others, err, yield)
				return
			}
			if !others.yieldBefore(e.Key, yield) || !yield(others.addTo(e), nil) {
				return
			}
		}
		others.yieldBefore(afterAllKeys, yield)
	}
}

// afterAllKeys is greater than any UTF-8.
const afterAllKeys = "\xff"

// withoutFirst yields what the fallback holds if that answers the question, and otherwise the first store's error.
// Nobody knows then that a key is free.
func (s *Stores) withoutFirst(ctx context.Context, sel backends.Selection, others cursors, err error,
	yield func(*backends.Entry, error) bool) {
	others = slices.DeleteFunc(others, func(c *cursor) bool { return c.Role != Fallback })

	var found []*backends.Entry
	others.yieldBefore(afterAllKeys, func(e *backends.Entry, _ error) bool {
		found = append(found, e)
		return true
	})
	if len(found) < max(1, len(sel.Keys)) {
		yield(nil, err)
		return
	}

	s.unanswered(ctx, err)
	for _, e := range found {
		if !yield(e, nil) {
			return
		}
	}
}

// cursor walks through the survey of a further store. All stores yield their keys in the same order.
type cursor struct {
	Other
	entry  *backends.Entry // nil at the end
	next   func() (*backends.Entry, error, bool)
	failed func(error)
}

func (c *cursor) advance() {
	var err error
	c.entry, err, _ = c.next()
	if err != nil {
		c.failed(err)
	}
}

type cursors []*cursor

// yieldBefore yields the keys before end, which the first store does not know.
func (all cursors) yieldBefore(end string, yield func(*backends.Entry, error) bool) bool {
	for {
		e := &backends.Entry{Key: end}
		for _, c := range all {
			if c.entry != nil && c.entry.Key < e.Key {
				e.Key, e.At = c.entry.Key, c.entry.At
			}
		}
		if e.Key == end {
			return true
		}

		e.States = []backends.State{{Key: e.Key, State: backends.Free}}
		all.addTo(e)
		if e.Known && !yield(e, nil) {
			return false
		}
	}
}

// addTo adds what the further stores know about a key.
func (all cursors) addTo(e *backends.Entry) *backends.Entry {
	for _, c := range all {
		if c.entry != nil && c.entry.Key == e.Key {
			c.addTo(e)
			c.advance()
		}
	}

	return e
}

func (c *cursor) addTo(e *backends.Entry) {
	other := c.entry
	state := other.States[0].State
	e.Revision += other.Revision

	if c.Role == Fallback && state != backends.Held && len(other.Records) == 0 {
		return // it also has the keys of jobs that use no other store
	}

	if !e.Known {
		e.Known, e.Recent = other.Known, other.Recent
	}
	e.Records = unite(e.Records, other.Records)

	switch {
	case c.Role == Fallback && state == backends.Held:
		addLeases(e, noted(other.States, "in the fallback "+c.Name()))
	case c.Role == Backend && state == backends.Held:
		addLeases(e, noted(other.States, "on "+c.Name()))
	case c.Role == Backend && state == backends.Paused && e.States[0].State == backends.Free:
		e.States = noted(other.States, "on "+c.Name())
	}
}

// noted adds a note to the reasons.
func noted(states []backends.State, note string) []backends.State {
	for i := range states {
		states[i].Reason = strings.TrimPrefix(states[i].Reason+"; "+note, "; ")
	}

	return states
}

// addLeases adds the leases of runs that e does not show yet.
func addLeases(e *backends.Entry, leases []backends.State) {
	if e.States[0].State != backends.Held {
		e.States = leases
		return
	}

	for _, l := range leases {
		if !slices.ContainsFunc(e.States, func(s backends.State) bool { return SameHolder(s, l) }) {
			e.States = append(e.States, l)
		}
	}
}

// SameHolder reports whether one run has both leases. Its tokens differ from store to store.
func SameHolder(a, b backends.State) bool {
	return a.Holder == b.Holder && a.Host == b.Host && a.PID == b.PID
}

// Records yields each run once, as the first store that knows it has it. With further stores it reads all that was
// asked for before it yields.
func (s *Stores) Records(ctx context.Context, q backends.Query, sel backends.Selection) iter.Seq2[backends.Record, error] {
	sel.Skipped = s.skipped
	if len(s.Others) == 0 {
		return s.Source.Records(ctx, q, sel)
	}

	return func(yield func(backends.Record, error) bool) {
		all, err := Collect(s.Source.Records(ctx, q, sel))
		known := len(all)

		for _, o := range s.Others {
			more, err := Collect(o.Records(ctx, q, sel))
			if err != nil {
				s.unanswered(ctx, err)
			}
			all = unite(all, more)
		}

		if err != nil && len(all) == known {
			yield(backends.Record{}, err)
			return
		}
		if err != nil {
			s.unanswered(ctx, err)
		}

		for _, r := range q.Select(all) {
			if !yield(r, nil) {
				return
			}
		}
	}
}

// Collect returns the values of a sequence up to its error.
func Collect[T any](values iter.Seq2[T, error]) (all []T, _ error) {
	for v, err := range values {
		if err != nil {
			return all, err
		}
		all = append(all, v)
	}

	return all, nil
}

// ClocksApart is how far the times that two stores give to one event may differ.
const ClocksApart = 5 * time.Second

// unite adds the records of runs that first does not have.
func unite(first, more []backends.Record) []backends.Record {
	if len(more) == 0 {
		return first
	}

	type process struct {
		key, host string
		pid       int
	}
	processOf := func(r backends.Record) process { return process{key: r.Key, host: r.Host, pid: r.PID} }

	known := map[process][]int{}
	for i, r := range first {
		known[processOf(r)] = append(known[processOf(r)], i)
	}

	for _, r := range more {
		same := func(i int) bool { // in containers a pid comes again soon
			apart := min(r.StartedAt.Sub(first[i].StartedAt).Abs(), r.EndedAt.Sub(first[i].EndedAt).Abs())
			return r.Token != 0 && r.Token == first[i].Token || apart < ClocksApart
		}
		matches := known[processOf(r)]
		match := slices.IndexFunc(matches, same)
		if match < 0 {
			first = append(first, r)
			continue
		}

		if own := &first[matches[match]]; own.RunID == "" && r.RunID != "" && own.Token == r.Token {
			own.RunID, own.Attempt = r.RunID, r.Attempt // 73b7790 told only the record store
		}
	}
	slices.SortStableFunc(first, backends.NewestFirst)

	return first
}
