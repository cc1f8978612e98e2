// Package lease has the rules for who may run a job. They are written once, for all stores.
//
// A store (see backends.Store) only keeps small documents, and can replace one if nobody else has changed it. All that is known
// about a key is in one document, and each operation is a function that changes the document or says why not: document.go,
// rules.go and log.go know no clock, no network and no goroutine.
//
// store.go applies the rules: it reads the document, decides, and writes it if it is still the same. If not, it decides again.
// What does not fit into the document is archived by archive.go and shown by report.go. Waiting runs stand in line, see line.go.
//
// One conditional write decides everything, so nothing is ever half done: slot, token, attempt, done-mark and record change
// together, or not at all.
package lease

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// backend is a backends.Backend over a store.
type backend struct {
	store   backends.Store
	witness backends.Witness // nil: nobody can tell that a holder has died
	watcher backends.Watcher // nil: waiting runs look again and again
	keep    backends.Keep
	timeout time.Duration // of an exchange while a run waits
	closed  atomic.Bool
	claimed sync.Map // the owners for which Acquire has sent a write

	mu      sync.Mutex
	written map[string]view          // documents as this process wrote them last
	places  map[string]backends.Item // in the line of waiting runs, by owner
}

var _ backends.Doctor = (*backend)(nil)

// New returns the backend of a store. It does not use the network. Closing the backend closes the store.
func New(s backends.Store, o backends.Options) backends.Backend {
	o = o.WithDefaults()
	b := &backend{store: s, keep: o.Keep, timeout: o.Timeout,
		written: map[string]view{}, places: map[string]backends.Item{}}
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
		return d.Doctor(ctx)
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

func (b *backend) Acquire(ctx context.Context, r backends.Request) (backends.Lease, error) {
	if err := backends.CheckKey(r.Key); err != nil {
		return nil, err
	}
	if r.TTL < 5*time.Second && b.blur() >= time.Second {
		return nil, &backends.UsageError{What: "a TTL of " + r.TTL.String(), Why: "the clock of " + b.Name() + " has only whole seconds",
			Remedy: "give a TTL of at least 5s"}
	}
	var got slot
	var at moment
	err := b.change(ctx, r.Key, r.RunID, false, func(d *document, now moment) error {
		at = now
		l, err := d.acquire(r, b.keep, at)
		if err == nil {
			b.claimed.Store(r.Owner, true)
			l.Proof = b.attend(r)
			got = *l
		}
		return err
	})
	switch {
	case err == nil:
		b.leaveLine(ctx, r.Owner)
		if got.Takeover {
			b.tidy(ctx, r.Key)
		}
		return &held{b, r.Key, got}, nil
	case backends.Positive(err):
		b.forget(r.Owner)
		if r.Last {
			b.leaveLine(ctx, r.Owner)
			_ = b.refused(ctx, r.Owner, r.Refused(err, at.now)) // failing to record it changes nothing
		}
	}
	return nil, b.fail("take the lease", err)
}

// attend returns the proof that the holder lives. It exists before anybody can see the lease.
func (b *backend) attend(r backends.Request) string {
	if b.witness == nil || r.Loose {
		return ""
	}
	return b.witness.Attend(r.Owner)
}

// forget ends the proof of a run that has no lease any more.
func (b *backend) forget(owner string) {
	if b.witness != nil {
		b.witness.Leave(owner)
	}
}

// refused records a refusal in a document of its own. That way, runs that are refused together do not compete
// with each other or with the holder.
func (b *backend) refused(ctx context.Context, owner string, rec backends.Record) error {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	data, err := json.Marshal(rec)
	if err != nil {
		return err
	}
	v, err := b.write(ctx, skipName(rec.Key, timeName(rec.EndedAt)+"-"+owner), "", data)
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}
	if rand.N(32) == 0 {
		b.sweepRefusals(ctx, rec.Key, v.now)
	}
	return nil
}

// Abandon writes the document even if it finds no lease. The write of Acquire may still be on its way, and the new version
// makes it fail.
func (b *backend) Abandon(ctx context.Context, r backends.Request) (err error) {
	if _, ok := b.claimed.Load(r.Owner); ok {
		err = b.change(ctx, r.Key, r.RunID, true, func(d *document, at moment) error {
			d.abandon(r.Owner, at)
			return nil
		})
	}
	if err == nil {
		b.forget(r.Owner)
		b.leaveLine(ctx, r.Owner)
	}
	return b.fail("release the lease", err)
}

func (b *backend) Attach(ctx context.Context, key string, token int64) (backends.Lease, error) {
	var got slot
	err := b.change(ctx, key, "", false, func(d *document, at moment) error {
		l, err := d.attach(token, at)
		if err == nil {
			got, err = *l, errSame
		}
		return err
	})
	if err != nil {
		return nil, b.fail("find the lease", err)
	}
	return &held{b, key, got}, nil
}

func (b *backend) Break(ctx context.Context, key string, token int64, by string) (broken []backends.State, err error) {
	err = b.change(ctx, key, "", false, func(d *document, at moment) (err error) {
		broken, err = d.unlock(token, by, b.keep, at)
		return err
	})
	return broken, b.fail("unlock a key", err)
}

func (b *backend) Pause(ctx context.Context, key string, p backends.Pause) error {
	if err := backends.CheckKey(key); err != nil {
		return err
	}
	return b.fail("pause a key", b.change(ctx, key, "", false, func(d *document, at moment) error {
		d.setPause(p, at)
		return nil
	}))
}

func (b *backend) Resume(ctx context.Context, key string) error {
	return b.fail("resume a key", b.change(ctx, key, "", false, func(d *document, at moment) error { return d.resume(at) }))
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
	return b.store.Close()
}

// held is a lease that was granted.
type held struct {
	b    *backend
	key  string
	slot slot
}

func (l *held) Grant() backends.Grant { return l.slot.grant() }

func (l *held) Files() []*os.File {
	if l.b.witness != nil && l.slot.Proof != "" {
		if f := l.b.witness.File(l.slot.Proof); f != nil {
			return []*os.File{f}
		}
	}
	return nil
}

func (l *held) Renew(ctx context.Context, ttl time.Duration) error {
	return l.b.fail("renew the lease", l.b.change(ctx, l.key, "", true, func(d *document, at moment) error {
		return d.renew(l.slot.Owner, l.slot.Token, ttl, at)
	}))
}

func (l *held) Release(ctx context.Context, end backends.End) error {
	var was *document
	var at time.Time
	err := l.b.change(ctx, l.key, "", true, func(d *document, now moment) error {
		was, at = d, now.now
		return d.release(l.slot.Owner, l.slot.Token, end, l.b.keep, now)
	})
	if errors.Is(err, backends.ErrLost) { // unless an earlier release was carried out
		rec, unknown := l.b.recordOf(ctx, was, l.slot.Token, l.slot.At)
		if rec != nil && rec.Outcome.Released() {
			err, at = nil, rec.EndedAt
		}
		err = cmp.Or(unknown, err)
	}
	if s, ok := l.b.store.(backends.Syncer); ok && err == nil && end.Outcome == backends.Succeeded && l.slot.RunID != "" {
		err = s.Sync(ctx) // the run must not be started again after a power cut
	}
	if err == nil {
		if end.At != nil {
			*end.At = at
		}
		l.b.forget(l.slot.Owner)
		l.b.keepOutput(ctx, l.slot.record(l.key), end.Output)
		l.b.tidy(ctx, l.key)
	}
	return l.b.fail("release the lease", err)
}
