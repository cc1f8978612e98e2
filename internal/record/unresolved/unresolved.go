// Package unresolved passes a key's unresolved runs from the store to the reports. A tick or run id is unresolved if its last
// permitted attempt was interrupted, and it has neither succeeded nor been marked as done since.
//
// Surveys use the exported types of package backends, whose fields cannot be changed once released. The request therefore
// travels in the context, and the result in an unexported field of backends.Entry.
package unresolved

import (
	"context"
	"time"
)

// Run is an unresolved tick or run id.
type Run struct {
	Key, RunID string
	Schedule   string // "" unless RunID is a tick

	// These fields describe the interrupted attempt.
	Token     int64
	Holder    string
	StartedAt time.Time
	Reported  bool // its holder may have reported a result, so its record can have output

	Attempts  int    // used so far, including later attempts that an operator allowed
	RunningOn string // the holder of a later attempt that is running now, or ""
}

type requestKey struct{}

// Request returns a context in which a survey also reads unresolved runs. That can cost a request to the store, so the
// surveys that a run makes do not use it.
func Request(ctx context.Context) context.Context { return context.WithValue(ctx, requestKey{}, true) }

// Requested reports whether ctx comes from [Request].
func Requested(ctx context.Context) bool { return ctx.Value(requestKey{}) != nil }

// Hidden holds the runs inside an exported type.
type Hidden struct{ runs []Run }

func (h *Hidden) unresolvedRuns() *[]Run { return &h.runs }

// Entry is a *backends.Entry.
type Entry interface{ unresolvedRuns() *[]Run }

// Of returns the unresolved runs of a key, newest first.
func Of(e Entry) []Run { return *e.unresolvedRuns() }

// Set stores runs in e.
func Set(e Entry, runs []Run) { *e.unresolvedRuns() = runs }
