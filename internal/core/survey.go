package core

import (
	"context"
	"iter"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Surveyor scans a store of any size, in batches of keys. It does not write to the store.
//
// [backends.Options.Timeout] bounds each request, so ctx needs no deadline. An iterator stops after
// yielding an error.
type Surveyor interface {
	// Survey yields the selected keys in the order of s.Keys, or in byte order if s.Keys is nil.
	Survey(ctx context.Context, s Selection) iter.Seq2[*Entry, error]

	// Records yields the same records as [backends.Backend.History], newest first. It uses only the
	// Skipped and Outputs fields of s.
	Records(ctx context.Context, q backends.Query, s Selection) iter.Seq2[backends.Record, error]
}

// Selection specifies which keys a survey reads, and in how much detail.
type Selection struct {
	Keys    []string // nil for all keys in the store
	Prefix  string   // only keys with this prefix
	Queues  bool     // fill in State.Waiters and State.Queue
	Outputs bool     // fill in Record.Output, except in Entry.Recent

	// Polling indicates that the survey will be repeated. The backend may then cache the documents
	// that it reads, and fetch only the changed ones next time.
	Polling bool

	// Unresolved also reads each key's unresolved runs. This can cost an additional request to the
	// store, so a run's own surveys do not set it.
	Unresolved bool

	// Within selects the ranges of ticks that Entry.Started covers.
	Within []Stretch

	// Roster reports whether to load an entry's Roster, and is called before History. If Roster is
	// not nil, every entry's Drains are filled in.
	Roster func(e *Entry) bool

	// History returns how many of an entry's Records to read, given the number of selected keys. If
	// History is nil, none are read.
	History func(e *Entry, keys int) Depth

	// Skipped is called for each key that is omitted because a newer release wrote it. If such a
	// key is listed in Keys, the survey fails instead.
	Skipped func(key string, why error)
}

// Depth specifies how far back to read a key's runs and refusals. A nil time means that none are
// read.
type Depth struct {
	Runs, Refusals *time.Time
	Limit          int // applies separately to runs and refusals; 0 for no limit
}
