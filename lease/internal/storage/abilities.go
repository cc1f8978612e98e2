package storage

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Abilities holds the optional interfaces of a store. A field is nil if the store does not
// implement the interface. Abilities keeps the interfaces rather than the values that they return,
// because those can change with each server response.
type Abilities struct {
	Watcher  backends.Watcher  // if nil, waiters poll
	Notifier backends.Notifier // if nil, waiters read the document after each change
	Pager    backends.Pager    // if nil, directories are listed in full
	Remover  backends.Remover  // if nil, deleting a key leaves a placeholder document behind
	Syncer   backends.Syncer   // if nil, every write is assumed to be durable
	Witness  backends.Witness  // if nil, the store cannot detect that a holder has died
	Doctor   backends.Doctor
	Scoped   backends.Scoped
	Initer   backends.Initer

	IdleCloser interface{ CloseIdleConnections() } // for servers with a low connection limit; must not block

	batcher   batcher
	creator   backends.Creator
	metered   backends.Metered
	uncertain backends.Blurred
	expiring  expiring
	versioner versioner
	warner    warner
}

// batcher is implemented by stores that can write many documents in few round trips.
type batcher interface {
	// SwapAll is like Swap for each item, whose Version is the expected one. It ignores
	// conflicts.
	SwapAll(ctx context.Context, items []backends.Item) error
}

// expiring is implemented by stores such as Kafka, whose server deletes old documents
// automatically.
type expiring interface {
	// Retention returns how long the server keeps a document after it is written, or 0 if that is
	// unlimited or unknown. bySize is true if a size limit can delete documents sooner. The values
	// come from the last response; no request is sent.
	Retention() (age time.Duration, bySize bool)

	// RetentionRemedy returns instructions for configuring the server to keep documents for the
	// given duration.
	RetentionRemedy(age time.Duration) string
}

// versioner is implemented by stores that can return document versions without the contents.
type versioner interface {
	// Versions returns the current versions of the named documents, and the store's time. It
	// returns errors.ErrUnsupported if the server lacks this feature or the user lacks permission.
	Versions(ctx context.Context, names ...string) (versions []string, now time.Time, err error)
}

// warner is implemented by stores that can attach a warning to each granted lease.
type warner interface{ Warning() string }

func abilitiesOf(s backends.Store) (can Abilities) {
	can.Watcher, _ = s.(backends.Watcher)
	can.Notifier, _ = s.(backends.Notifier)
	can.Pager, _ = s.(backends.Pager)
	can.Remover, _ = s.(backends.Remover)
	can.Syncer, _ = s.(backends.Syncer)
	can.Witness, _ = s.(backends.Witness)
	can.Doctor, _ = s.(backends.Doctor)
	can.Scoped, _ = s.(backends.Scoped)
	can.Initer, _ = s.(backends.Initer)
	can.IdleCloser, _ = s.(interface{ CloseIdleConnections() })

	can.batcher, _ = s.(batcher)
	can.creator, _ = s.(backends.Creator)
	can.metered, _ = s.(backends.Metered)
	can.uncertain, _ = s.(backends.Blurred)
	can.expiring, _ = s.(expiring)
	can.versioner, _ = s.(versioner)
	can.warner, _ = s.(warner)
	return can
}

// Billed reports whether the store's provider charges for each request.
func (c *Client) Billed() bool { return c.Can.metered != nil && c.Can.metered.Billed() }

// ClockUncertainty returns the maximum error of the store's clock readings, in either direction.
func (c *Client) ClockUncertainty() time.Duration {
	if c.Can.uncertain == nil {
		return 0
	}
	return c.Can.uncertain.Blur()
}

// Warning returns a warning that accompanies each lease from this store, or "". For example, the
// Kubernetes store warns if the user may have meant another cluster.
func (c *Client) Warning() string {
	if c.Can.warner == nil {
		return ""
	}
	return c.Can.warner.Warning()
}
