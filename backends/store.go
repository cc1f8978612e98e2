package backends

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"
)

// Store keeps small documents by name. It is all that a new backend has to implement; package lease builds leases on it.
//
// A store's package has a function Open(*URL, Options) (Store, error), which does not use the network. The table in
// internal/drivers lists it. Read backends/memory for the smallest store, and backends/etcd for one with a server: it shows the
// helpers for TLS, HTTP, and errors in plain words. A store in which something has to be created first is an Initer too, and
// one with something to check is a Doctor; both are in backends.go.
//
// Names consist of letters, digits and the characters - _ ~ and /, and have at most 850 bytes. A and a differ. They are the
// same in a URL, a path and a table, without escaping. Most documents are a few kilobytes; a run's output can reach 256 KB.
//
// A version must never come back for a name, even after Delete. So a hash or a counter per document will not do; see Stamp.
//
// An error other than ErrConflict means that the answer is not known: the request may have been carried out, or may still
// be. Every request may be repeated. A store that knows more returns an *Error with Remedy and Permanent (errors.go); package lease
// adds what was tried and on which store.
//
// All methods are safe for concurrent use, and return soon after ctx has ended.
type Store interface {
	// Name says which store this is, without secrets, for messages: "redis://cache-1:6379".
	Name() string

	// Load returns the newest documents of these names, in the order of the names. A document that does not exist has the
	// Version "". There is at least one name. The first document is read before the others, or all of them at the same moment.
	// now is the store's clock when the first one was read. A store without a clock cannot keep leases.
	Load(ctx context.Context, names ...string) (items []Item, now time.Time, err error)

	// Swap writes data under name if the document there still has this version. Version "" means that there must be none.
	// found is the document that is there now. If its version differed, nothing was written, and the error is ErrConflict.
	// It may be the caller's own all the same, if an earlier answer was lost. now is the store's clock.
	Swap(ctx context.Context, name, version string, data []byte) (found Item, now time.Time, err error)

	// List returns the names that begin with prefix, in any order. The prefix ends with a slash. No name is
	// missing whose Swap had returned.
	List(ctx context.Context, prefix string) (names []string, err error)

	// Delete removes documents, whatever their versions. Names that do not exist are not an error. It is only used for
	// documents that nobody needs any more, so it may arrive late.
	Delete(ctx context.Context, names ...string) error

	// Close frees connections and files.
	Close() error
}

// Item is one document.
type Item struct {
	Name    string
	Version string // "" if there is no document; never the same twice for a name, even after Delete
	Data    []byte
}

// ErrConflict means that the document definitely has another version.
var ErrConflict = errors.New("another client modified the stored document concurrently")

// Watcher is implemented by stores that can report changes. On other stores, waiting runs poll.
type Watcher interface {
	// Watch returns nil when the document may have another version than this one, and ctx's error when ctx ends first.
	// After any other error the caller polls, so a store may refuse a watch that would cost too much. A watch never takes or
	// breaks the connection that a renewal needs.
	Watch(ctx context.Context, name, version string) error
}

// Notifier is implemented by Watchers whose reports carry the document. It saves a waiting run one round trip.
type Notifier interface {
	// Next is Watch, and returns the document after the change. That may be out of date already.
	Next(ctx context.Context, name, version string) (Item, error)
}

// Pager is implemented by stores that can list a part of their names without reading all of them.
type Pager interface {
	// ListFrom returns, in byte order, the first limit names that begin with prefix and are greater than after. Fewer than
	// limit means that there are no more. The prefix has a slash, but need not end with one. limit is positive.
	ListFrom(ctx context.Context, prefix, after string, limit int) (names []string, err error)
}

// Remover is implemented by stores that can delete a document on a condition.
type Remover interface {
	// Remove deletes the document if it still has this version. It returns ErrConflict if it has another, nil if there is no
	// document (any more), and errors.ErrUnsupported if this server would ignore the condition.
	Remove(ctx context.Context, name, version string) error
}

// Creator is implemented by stores whose writes can depend on a second document. It saves a program that uses many new keys
// the read before each lease.
type Creator interface {
	// CreateIf writes data under name if there is no such document, and other still has its version. other is checked after
	// the call has begun, but may change before the write. It returns ErrConflict and no document if either differs, and
	// errors.ErrUnsupported if this server cannot check both.
	CreateIf(ctx context.Context, name string, data []byte, other Item) (created Item, now time.Time, err error)
}

// Metered is implemented by stores whose provider may bill each request. They are polled less often.
type Metered interface {
	// Billed reports whether this server does.
	Billed() bool
}

// Scoped is implemented by stores that can say who shares their locks.
type Scoped interface {
	// Scope names all that decides it, also what the URL leaves out: server and schema, region, cluster.
	Scope(ctx context.Context) (string, error)
}

// Blurred is implemented by stores whose clock is not exact, for example because several servers take turns.
type Blurred interface {
	// Blur is how far the clock of an answer may be off, either way. A lease is taken over later by up to twice as much.
	Blur() time.Duration
}

// Syncer is implemented by stores whose newest writes may be undone by a power cut.
type Syncer interface {
	// Sync returns nil when everything written before would survive one.
	Sync(ctx context.Context) error
}

// Witness is implemented by stores whose holders are all on this host. The kernel knows which of them are alive, so nobody has to
// wait for a dead holder's lease to expire.
type Witness interface {
	// Attend returns a proof that the run of this owner lives. It lasts until Leave, or until the last process that has its
	// file open has ended. Without a proof ("") the lease just runs out. Asking again returns the same proof.
	Attend(owner string) (proof string)

	// File is the open file of a proof that this process made, nil for any other. A guard that outlives lockrun keeps it.
	File(proof string) *os.File

	// Ended reports whether a proof has definitely ended.
	Ended(proof string) bool

	// Leave ends the proof of an owner.
	Leave(owner string)
}

// Options are what a store is opened with, besides its URL.
type Options struct {
	// Keep bounds the history; zero fields mean those of DefaultKeep.
	Keep Keep

	// ReadOnly says that nothing will be written, so that a command like status neither creates a store nor needs the right
	// to write. The embedded store's absence then reads as no keys and no history.
	ReadOnly bool

	// Timeout bounds whatever the store does without a context of its own, like dialling again. It is --backend-timeout.
	Timeout time.Duration

	// Connections limits the connections to each server, for a store that many goroutines share. With 0, the store decides.
	Connections int

	// Deprecated: only mysql.Open reads it; set URL.Password.
	Password string
}

// DefaultTimeout is the default limit for one exchange with the store.
const DefaultTimeout = 5 * time.Second

// WithDefaults returns o with every zero field that has a default set to it.
func (o Options) WithDefaults() Options {
	o.Keep.Runs = cmp.Or(o.Keep.Runs, DefaultKeep.Runs)
	o.Keep.Age = cmp.Or(o.Keep.Age, DefaultKeep.Age)
	o.Keep.DoneAge = cmp.Or(o.Keep.DoneAge, DefaultKeep.DoneAge)
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	return o
}

// OpenFunc is a store's Open. It returns *UsageError if the URL is wrong.
type OpenFunc func(*URL, Options) (Store, error)
