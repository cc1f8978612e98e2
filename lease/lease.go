// Package lease has the rules for who may run a job. They are written once, for all stores.
//
// A store (see backends.Store) only keeps small documents, and can replace one if nobody else has changed it. All that is known
// about a key is in one document, and each operation is a function that changes the document or says why not: document.go,
// rules.go, marks.go and log.go know no clock, no network and no goroutine.
//
// store.go applies the rules: it reads the document, decides, and writes it if it is still the same. If not, it decides again.
// What does not fit into the document is archived by archive.go, shown by report.go and deleted by sweep.go.
// Waiting runs take turns, see queue.go.
//
// One conditional write decides everything, so nothing is ever half done: slot, token, attempt, done-mark and record change
// together, or not at all.
package lease

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// backend is a backends.Backend over a store.
type backend struct {
	store    backends.Store
	witness  backends.Witness // nil: nobody can tell that a holder has died
	watcher  backends.Watcher // nil: waiting runs look again and again
	settings backends.Keep    // as given: a zero field was not set
	keep     backends.Keep    // the same with the defaults
	timeout  time.Duration    // of an exchange while a run waits or cleans up
	closed   atomic.Bool
	skew     atomic.Int64 // how far the store's clock was ahead of the host's; only for guessing names
	layout   layoutState

	mu      sync.Mutex
	written map[string]view    // documents as this process wrote them last
	claims  map[string]*claim  // by owner
	waiters map[string]*waiter // by owner
}

var (
	_ backends.Doctor      = (*backend)(nil)
	_ backends.Scoped      = (*backend)(nil)
	_ backends.Prober      = (*backend)(nil)
	_ backends.Stopper     = (*backend)(nil)
	_ backends.BulkResumer = (*backend)(nil)
	_ backends.Cleaner     = (*backend)(nil)
	_ backends.Stoppable   = (*held)(nil)
)

// New returns the backend of a store. It does not use the network. Closing the backend closes the store.
func New(s backends.Store, o backends.Options) backends.Backend {
	settings := o.Keep
	o = o.WithDefaults()
	b := &backend{store: s, settings: settings, keep: o.Keep, timeout: o.Timeout,
		written: map[string]view{}, claims: map[string]*claim{}, waiters: map[string]*waiter{}}
	b.witness, _ = s.(backends.Witness)
	b.watcher, _ = s.(backends.Watcher)
	if i, ok := s.(backends.Initer); ok {
		return &initer{b, i}
	}
	return b
}

// initer is the backend of a store that has to be created once.
type initer struct {
	*backend
	store backends.Initer
}

func (b *initer) Init(ctx context.Context) error {
	return b.fail("create what is missing", b.store.Init(ctx))
}
func (b *initer) InitPlan() string { return b.store.InitPlan() }

func (b *backend) Name() string { return b.store.Name() }

// Doctor runs the store's own checks, if it has any.
func (b *backend) Doctor(ctx context.Context) []backends.Check {
	if d, ok := b.store.(backends.Doctor); ok {
		return append(d.Doctor(ctx), b.layoutChecks(ctx)...)
	}
	return nil
}

// Scope implements backends.Scoped. For a store that cannot say more, it is the name.
func (b *backend) Scope(ctx context.Context) (string, error) {
	s, ok := b.store.(backends.Scoped)
	if !ok {
		return b.Name(), nil
	}

	scope, err := s.Scope(ctx)
	return scope, b.fail("find out who shares the locks", err)
}

// fail adds what was tried, and on which store, to an error that means "not known". Refusals stay as they are.
func (b *backend) fail(op string, err error) error {
	if err == nil || backends.Positive(err) {
		return err
	}
	e := backends.Error{Err: err}
	var known *backends.Error
	if errors.As(err, &known) {
		e = *known
	}
	e.Op, e.Backend = op, b.Name()
	return &e
}

func (b *backend) Attach(ctx context.Context, key string, token int64) (backends.Lease, error) {
	var got slot
	err := b.operate(ctx, key, func(d *document, at moment) error {
		l, err := d.attach(token, at)
		if err == nil {
			got, err = *l, errSame
		}
		return err
	})
	if err != nil {
		return nil, b.fail("find the lease", err)
	}

	b.claim(got.Owner).token.Store(token)
	return &held{b: b, key: key, slot: got, grant: got.grant()}, nil
}

func (b *backend) Break(ctx context.Context, key string, token int64, by string) (broken []backends.State, err error) {
	err = b.operate(ctx, key, func(d *document, at moment) (err error) {
		broken, err = d.unlock(token, by, b.keep, at)
		return err
	})
	return broken, b.fail("unlock a key", err)
}

func (b *backend) Pause(ctx context.Context, key string, p backends.Pause) error {
	if err := backends.CheckKey(key); err != nil {
		return err
	}
	return b.fail("pause a key", b.operate(ctx, key, func(d *document, at moment) error {
		if err := b.checkPauseRetention(p); err != nil {
			return err
		}
		if p.Bulk && d.paused(at) && !d.Pause.Bulk {
			return errSame
		}

		d.setPause(p, at)
		return nil
	}))
}

func (b *backend) Resume(ctx context.Context, key string) error {
	return b.fail("resume a key", b.operate(ctx, key, func(d *document, at moment) error { return d.resume(at) }))
}

// ResumeBulk implements backends.BulkResumer.
func (b *backend) ResumeBulk(ctx context.Context, key string) error {
	return b.fail("resume a key", b.change(ctx, key, "", false, func(d *document, at moment) error {
		if d.Pause == nil || !d.Pause.Bulk {
			return backends.ErrNotHeld
		}
		return d.resume(at)
	}))
}

func (b *backend) Now(ctx context.Context) (time.Time, error) {
	v, err := b.load(ctx, KeyName("now"))
	if err != nil {
		return time.Time{}, b.fail("read the clock", err)
	}
	return b.moment(v).now, nil
}

func (b *backend) Close() error {
	if b.closed.Swap(true) {
		return nil
	}

	b.mu.Lock()
	owners := slices.Collect(maps.Keys(b.waiters))
	b.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), leaveTime)
	defer cancel()
	for _, owner := range owners {
		b.leaveQueue(ctx, owner)
	}

	return b.store.Close()
}
