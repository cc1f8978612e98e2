package storage

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
)

// Client reads and writes the documents of one store. It is safe for concurrent use.
type Client struct {
	// Raw is the underlying store, for the few requests that must bypass the Ready check.
	Raw backends.Store

	Can       Abilities
	Timeouts  Timeouts
	Settings  backends.Keep // the configured retention; a zero field means "not set"
	Retention backends.Keep // Settings with the defaults applied

	// BeforeRead is an optional hook that Ready calls before a read, to upgrade data left by an
	// older version. It must be set before the first request.
	BeforeRead func(context.Context) error

	// Owns reports whether owner is a run in this process. The Client caches a key only while such
	// a run holds it. If Owns is nil, nothing is cached. Owns must be set before the first request,
	// and must not call the Client.
	Owns func(owner string) bool

	closed atomic.Bool
	skew   atomic.Int64 // store time minus host time; only used to predict which archive documents to read

	newKeys newKeyPredictor

	mu    sync.Mutex
	cache map[string]View // the document that this process last wrote for each key
}

// New returns a client. It does not use the network.
func New(s backends.Store, o backends.Options) *Client {
	full := o.WithDefaults()
	return &Client{Raw: s, Can: abilitiesOf(s), Timeouts: timeoutsFor(full.Timeout), Settings: o.Keep, Retention: full.Keep,
		cache: map[string]View{}}
}

// Shut makes all further reads fail, and reports whether this was the first call. It does not close
// c.Raw, because the caller must first delete this process's queue entries.
func (c *Client) Shut() bool { return !c.closed.Swap(true) }

// Name is the name of the store, for messages.
func (c *Client) Name() string { return c.Raw.Name() }

// Explain adds the operation and the store's name to err. It returns err unchanged if err is nil or
// is a refusal rather than a store failure, for example because the key is held; see
// backends.IsRefusal.
func (c *Client) Explain(op string, err error) error {
	if err == nil || backends.IsRefusal(err) {
		return err
	}
	e := backends.Error{Err: err}
	var known *backends.Error
	if errors.As(err, &known) {
		e = *known
	}
	e.Op, e.Backend = op, c.Name()
	return &e
}

// Ready returns nil if the store may be read. Load, List and Page call it themselves.
func (c *Client) Ready(ctx context.Context) error {
	if err := c.usable(ctx); err != nil || c.BeforeRead == nil {
		return err
	}
	return c.BeforeRead(ctx)
}

func (c *Client) usable(ctx context.Context) error {
	if c.closed.Load() {
		return errors.New("the store is closed")
	}
	return ctx.Err()
}
