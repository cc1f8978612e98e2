// Package unresolved passes a key's unresolved runs from the store to the reports. A tick or run id
// is unresolved if its last permitted attempt was interrupted, and it has neither succeeded nor
// been marked as done since.
//
// A survey reads them if core.SurveyOptions.Unresolved is set. It returns them in an unexported
// field of backends.Entry, because an exported field could never be changed once released.
package unresolved

import "time"

// Run is an unresolved tick or run id.
type Run struct {
	Key, RunID string
	Schedule   string // "" unless RunID is a tick

	// These fields describe the interrupted attempt.
	Token     int64
	Holder    string
	StartedAt time.Time
	Reported  bool // the holder may have reported a result, so the record may have output

	Attempts  int    // used so far, including later attempts that an operator allowed
	RunningOn string // the holder of a later attempt that is running now, or ""
}

// Hidden holds the runs inside an exported type.
type Hidden struct{ runs []Run }

func (h *Hidden) unresolvedRuns() *[]Run { return &h.runs }

// Entry is a *backends.Entry.
type Entry interface{ unresolvedRuns() *[]Run }

// Of returns the unresolved runs of a key, newest first.
func Of(e Entry) []Run { return *e.unresolvedRuns() }

// Set stores runs in e.
func Set(e Entry, runs []Run) { *e.unresolvedRuns() = runs }
