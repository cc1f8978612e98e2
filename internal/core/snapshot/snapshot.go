// Package snapshot implements --live-output: it copies the end of a job's output to the store while
// the job runs and after it succeeds, so that any host can read the output of a running, crashed or
// successful run.
//
// Each run overwrites one document. No lease rule reads these documents, so a write that fails,
// hangs or arrives late cannot change who holds a key. This package defines their format, when they
// are written and how long they are kept.
package snapshot

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"
)

// Snapshot is the end of a run's output at one moment. It identifies its run, because it can
// outlive the run's record. Both times are on the store's clock.
type Snapshot struct {
	Key        string    `json:"key"`
	Token      int64     `json:"token"`
	Holder     string    `json:"holder"`
	Host       string    `json:"host,omitempty"`
	RunID      string    `json:"run_id,omitempty"`
	StartedAt  time.Time `json:"started_at"`
	CapturedAt time.Time `json:"captured_at"`
	Final      bool      `json:"final,omitempty"` // captured after the job succeeded
	Output     string    `json:"-"`               // arbitrary bytes; empty if the job printed nothing
}

// Reader reads snapshots. Its methods apply the store's request timeout.
type Reader interface {
	// Snapshot returns the snapshot of the run with this token, or nil if there is none or it has
	// expired.
	Snapshot(ctx context.Context, key string, token int64) (*Snapshot, error)

	// SnapshotTokens returns the tokens of the key's stored snapshots, including expired ones,
	// newest first.
	SnapshotTokens(ctx context.Context, key string) ([]int64, error)
}

// Store writes and deletes snapshots. Its methods apply the store's request timeout.
type Store interface {
	// SaveSnapshot replaces the snapshot of s's run, unless the stored one is final, and returns
	// the document's version. lastVersion is the result of the previous call, or "". An outdated
	// lastVersion costs one more request.
	SaveSnapshot(ctx context.Context, s Snapshot, lastVersion string) (version string, _ error)

	// TrimSnapshots deletes the key's snapshots that are [Obsolete].
	TrimSnapshots(ctx context.Context, key string) error
}

// Encode returns the stored form: one line of JSON, followed by the output. The output is not
// escaped, because escaping could multiply its size.
func (s Snapshot) Encode() []byte {
	header, _ := json.Marshal(s) // every field can be encoded
	return slices.Concat(header, []byte("\n"), []byte(s.Output))
}

// Decode reverses Encode. It returns nil if data is not a snapshot.
func Decode(data []byte) *Snapshot {
	header, output, found := bytes.Cut(data, []byte("\n"))

	s := &Snapshot{Output: string(output)}
	if !found || json.Unmarshal(header, s) != nil || s.Token == 0 {
		return nil
	}
	return s
}
