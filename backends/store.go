package backends

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"
)

// Store is a collection of small, named documents with compare-and-swap. It is the only interface
// that a new store must implement, because package lease builds leases on top of it.
//
// A store's package exports an [OpenFunc] named Open, which does not use the network. A Go program
// passes that function to lock.Open; only the lockrun command needs it registered in
// internal/drivers. Package memory is the smallest example. A store that needs one-time setup also
// implements [Initer], and a store with diagnostic checks implements [Doctor].
//
// Names are case-sensitive, at most 850 bytes long, and consist of letters, digits and the
// characters - _ ~ and /, so they need no escaping in a URL, path or table. Most documents are a
// few kilobytes, but a run's output can reach 256 KB.
//
// A version must never be reused for the same name, even after Delete. A content hash or a
// per-document counter is therefore not sufficient, but a random value stored with the data is.
//
// After any error other than [ErrConflict], the result is unknown: the request may have taken
// effect, or may still do so. The caller may retry any request. If the store knows the cause, it
// returns an [*Error] with Remedy and Permanent set, and package lease adds the operation and the
// store's name.
//
// All methods are safe for concurrent use, and return promptly once ctx is done.
type Store interface {
	// Name identifies the store in messages, for example "redis://cache-1:6379". It contains no
	// secrets.
	Name() string

	// Load returns the latest documents with the given names, in the same order. A missing document
	// has an empty Version. The caller passes at least one name.
	//
	// The first document must be read before the others, unless all are read atomically. now is the
	// time on the store's clock at which the first document was read. A system without a clock
	// cannot be a store.
	Load(ctx context.Context, names ...string) (items []Item, now time.Time, err error)

	// Swap writes data under name if the stored document has the given version. An empty version
	// means that the document must not exist. Swap returns the current document and the time on the
	// store's clock.
	//
	// If the version differs, Swap writes nothing and returns ErrConflict. Even then, found may be
	// the caller's own write, from an earlier request whose response was lost.
	Swap(ctx context.Context, name, version string, data []byte) (found Item, now time.Time, err error)

	// List returns the names that begin with prefix, in any order. The prefix ends with a slash.
	// The result must reflect every Swap that returned before the call.
	List(ctx context.Context, prefix string) (names []string, err error)

	// Delete removes the named documents regardless of their versions, and ignores missing ones. It
	// is used only for documents that are no longer needed, so a delayed request is harmless.
	Delete(ctx context.Context, names ...string) error

	// Close closes connections and files.
	Close() error
}

// Item is a stored document.
type Item struct {
	Name    string
	Version string // "" if the document is missing; never reused, even after Delete
	Data    []byte
}

// ErrConflict means that the document definitely does not have the expected version.
var ErrConflict = errors.New("another client modified the stored document concurrently")

// Watcher is implemented by stores that can report changes. On other stores, waiting runs poll.
type Watcher interface {
	// Watch blocks until the document's version may differ from version, and returns nil. If ctx is
	// done first, it returns ctx's error.
	//
	// After any other error the caller falls back to polling, so a store may reject a watch that
	// would be too expensive. A watch must never occupy or break a connection that renewals need.
	Watch(ctx context.Context, name, version string) error
}

// Notifier is implemented by Watchers whose notifications contain the new document, which saves a
// waiting run one round trip.
type Notifier interface {
	// Next is like [Watcher.Watch], but returns the changed document, which may already be out of
	// date.
	Next(ctx context.Context, name, version string) (Item, error)
}

// Pager is implemented by stores that support paginated listing.
type Pager interface {
	// ListFrom returns, in byte order, the first limit names that begin with prefix and sort after
	// the name after. A shorter result means that there are no more names. The prefix contains a
	// slash but need not end with one, and limit is positive.
	ListFrom(ctx context.Context, prefix, after string, limit int) (names []string, err error)
}

// Remover is implemented by stores that support conditional deletes.
type Remover interface {
	// Remove deletes the document if it has the given version. It returns ErrConflict if the
	// version differs, nil if the document was deleted or does not exist, and errors.ErrUnsupported
	// if the server would ignore the condition.
	Remove(ctx context.Context, name, version string) error
}

// Creator is implemented by stores that can make a write conditional on a second document. For
// programs that use many new keys, this saves a read before each lease.
type Creator interface {
	// CreateIf writes data under name if that document does not exist and the document other.Name
	// still has other.Version. The second condition is checked during the call, but not necessarily
	// atomically with the write.
	//
	// CreateIf returns ErrConflict and no document if either condition fails, and
	// errors.ErrUnsupported if the server cannot check both.
	CreateIf(ctx context.Context, name string, data []byte, other Item) (created Item, now time.Time, err error)
}

// Metered is implemented by stores whose provider may charge for each request. Such stores are
// polled less often.
type Metered interface {
	// Billed reports whether requests to this server are charged.
	Billed() bool
}

// Scoped is implemented by stores that can describe the namespace in which their locks are shared.
type Scoped interface {
	// Scope describes everything that determines the namespace, such as the server and schema,
	// region or cluster, even if the URL omits it.
	Scope(ctx context.Context) (string, error)
}

// Blurred is implemented by stores whose clock readings are imprecise, for example because they
// come from several servers.
type Blurred interface {
	// Blur returns the maximum error of a clock reading, in either direction. The takeover of an
	// expired lease is delayed by up to twice this amount.
	Blur() time.Duration
}

// Syncer is implemented by stores that can lose their latest writes in a power failure.
type Syncer interface {
	// Sync returns nil once all earlier writes are durable.
	Sync(ctx context.Context) error
}

// Witness provides liveness detection for stores whose holders all run on this host. The kernel
// knows which holders are alive, so other runs need not wait for a dead holder's lease to expire.
type Witness interface {
	// Attend returns a proof that the owner's run is alive. The proof stays valid until Leave is
	// called, or until every process that has the proof's file open has exited. Repeated calls
	// return the same proof. If Attend returns "", the lease can only expire normally.
	Attend(owner string) (proof string)

	// File returns the open file of a proof that this process created, or nil for any other proof.
	// The guard process keeps the file open if it outlives lockrun.
	File(proof string) *os.File

	// Ended reports whether a proof is definitely no longer valid.
	Ended(proof string) bool

	// Leave invalidates the owner's proof.
	Leave(owner string)
}

// Options holds the settings for opening a store, other than its URL.
type Options struct {
	// Keep is the retention policy. Zero fields default to the values in DefaultKeep.
	Keep Keep

	// ReadOnly declares that nothing will be written, so that commands like status neither create
	// the store nor need write permission. A missing SQLite database then appears to be empty.
	ReadOnly bool

	// NoCreate keeps a missing SQLite database from being created. It then appears to be empty, and
	// rejects writes.
	NoCreate bool

	// Timeout bounds operations that have no caller's context, such as reconnecting. It corresponds
	// to --backend-timeout.
	Timeout time.Duration

	// Connections limits the connections to each server, for a store that many goroutines share. 0
	// selects the store's default.
	Connections int
}

// DefaultTimeout is the default timeout for one request to the store.
const DefaultTimeout = 5 * time.Second

// WithDefaults returns a copy of o with defaults applied to its zero fields.
func (o Options) WithDefaults() Options {
	o.Keep.Runs = cmp.Or(o.Keep.Runs, DefaultKeep.Runs)
	o.Keep.Age = cmp.Or(o.Keep.Age, DefaultKeep.Age)
	o.Keep.DoneAge = cmp.Or(o.Keep.DoneAge, DefaultKeep.DoneAge)
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	return o
}

// OpenFunc is the type of a store's Open function, which returns a *UsageError if the URL is
// invalid.
type OpenFunc func(*URL, Options) (Store, error)
