// Package leasetest provides test helpers for package lease and its internal packages. The helpers
// use the key "k".
package leasetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Day is 24 hours.
const Day = 24 * time.Hour

// Clock returns an exact clock reading at the given offset from a fixed start time.
func Clock(since time.Duration) state.Moment {
	t := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(since)
	return state.Moment{Early: t, Now: t, Late: t}
}

// Request returns a request with a new owner and the given run id, which may be empty.
func Request(id string) backends.Request {
	return backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "host", TTL: time.Minute, Slots: 1, RunID: id}
}

// Success is the result of a successful run.
var Success = backends.End{Outcome: backends.Succeeded}

// Acquired acquires a lease, failing the test on error.
func Acquired(t *testing.T, b backends.Backend, r backends.Request) backends.Lease {
	t.Helper()
	l, err := b.Acquire(t.Context(), r)
	testutil.Check(t, err)
	return l
}

// Ran acquires a lease and releases it with the given result.
func Ran(t *testing.T, b backends.Backend, r backends.Request, end backends.End) {
	t.Helper()
	testutil.Check(t, Acquired(t, b, r).Release(t.Context(), end))
}

// DescribeError summarises err in a few words, for comparison in tests.
func DescribeError(err error) string {
	var held *backends.HeldError
	var done *backends.DoneError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &done):
		return strings.TrimSpace("done " + done.Schedule + " " + done.Zone)
	case errors.Is(err, backends.ErrLost):
		return "lost"
	case errors.Is(err, backends.ErrNotHeld):
		return "not held"
	case !errors.As(err, &held):
		return err.Error()
	case held.Final:
		return "never: " + held.Reason
	case held.Reason == backends.Waiting:
		return fmt.Sprintf("after %s, place %d", held.Holder, held.Place)
	}
	s := backends.State{State: "held", Holder: held.Holder, Reason: held.Reason}
	if held.Paused {
		s.State = "paused"
	}
	if !held.Until.IsZero() {
		s.ExpiresIn = &held.Left
	}
	return Describe(s)
}

// Describe summarises s in a few words, for comparison in tests.
func Describe(s backends.State) string {
	text := s.State
	if s.Holder != "" {
		text += " by " + s.Holder
	}
	if s.ExpiresIn != nil {
		text += " for " + s.ExpiresIn.Round(time.Second).String()
	}
	if s.Reason != "" {
		text += ": " + s.Reason
	}
	return text
}

// WantHistory returns the records that match q, failing the test unless there are exactly n.
func WantHistory(t *testing.T, b backends.Backend, q backends.Query, n int) []backends.Record {
	t.Helper()
	records, err := b.History(t.Context(), q)
	if err != nil || len(records) != n {
		t.Fatalf("%+v: %d records, %v; want %d", q, len(records), err, n)
	}
	return records
}

// WantSmallDocument checks that the key's document is within its expected size limits.
func WantSmallDocument(t *testing.T, s backends.Store) {
	t.Helper()
	items, _, err := s.Load(t.Context(), storage.KeyName("k"))
	testutil.Check(t, err)
	d, err := state.Decode("k", items[0].Data)
	testutil.Check(t, err)
	if size := len(items[0].Data); size > 20_000 || len(d.Log.Recent) >= 2*state.PageSize || len(d.Runs) > 32 {
		t.Errorf("the key's document has %d bytes, %d records and %d run ids", size, len(d.Log.Recent), len(d.Runs))
	}
}

// Listed returns the names of the documents under prefix.
func Listed(t *testing.T, s backends.Store, prefix string) []string {
	names, err := s.List(t.Context(), prefix)
	testutil.Check(t, err)
	return names
}

// Stored returns the text of a document.
func Stored(t *testing.T, s backends.Store, name string) string {
	t.Helper()
	items, _, err := s.Load(t.Context(), name)
	testutil.Check(t, err)
	return string(items[0].Data)
}

// Rewritten edits the raw document of key "k", to simulate a write by another version of lockrun.
func Rewritten(t *testing.T, s backends.Store, change func(string) string) {
	t.Helper()
	items, _, err := s.Load(t.Context(), storage.KeyName("k"))
	testutil.Check(t, err)

	_, _, err = s.Swap(t.Context(), storage.KeyName("k"), items[0].Version, []byte(change(string(items[0].Data))))
	testutil.Check(t, err)
}

// Full returns s with all of its optional interfaces, unlike Basic.
func Full(s backends.Store) backends.Store { return s }

// Basic wraps s to hide its optional interfaces.
func Basic(s backends.Store) backends.Store { return struct{ backends.Store }{s} }

// Backend combines the interfaces that tests use on the result of lease.New.
type Backend interface {
	backends.Backend
	core.Cleaner
	core.Surveyor
}

// Pruned prunes a store, failing the test on error.
func Pruned(t *testing.T, b core.Cleaner, o core.PruneOptions) core.Pruned {
	t.Helper()
	sum, err := b.Prune(t.Context(), o)
	testutil.Check(t, err)
	return sum
}
