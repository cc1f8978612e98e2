// Package unresolved describes a key's unresolved runs. A tick or run id
// is unresolved if its last permitted attempt was interrupted, and it has neither succeeded nor
// been marked as done since.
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
