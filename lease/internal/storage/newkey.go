package storage

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// A program that uses a new key for every lock, such as one per order, gains nothing from reading each key first. After
// consecutive new keys, the client assumes that the next key is also new, and writes without reading.
//
// The write succeeds only if the key does not exist and the store-wide pause rules are unchanged. The second condition
// also ensures that the minimum for new fencing tokens, which is stored with those rules, is current. Without a read,
// the store's time is estimated from a recent response.
//
// If either condition fails, or the lease would be refused, the client falls back to a normal read.

// clockFreshFor is how long the store's time may be extrapolated from one response.
const clockFreshFor = time.Second

// newKeyPredictor predicts whether the next key will be new, based on recent reads.
type newKeyPredictor struct {
	mu     sync.Mutex
	key    string // the last key read, if it was new
	streak bool   // true if at least two consecutive keys were new
	last   View   // the latest response for a new key
	unable bool   // true if the store does not support the conditional create
}

// note updates the predictor after a read. v must contain the key's document and the pause rules.
func (p *newKeyPredictor) note(key string, v View) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if v.Items[0].Version != "" {
		p.key, p.streak = "", false
		return
	}

	p.streak = p.streak || (p.key != "" && p.key != key)
	p.key, p.last = key, v
}

// predict reports whether key is likely to be new, so that reading it can be skipped. It also returns a View that
// simulates a read in which the key was not found.
func (p *newKeyPredictor) predict(key string) (View, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	v := p.last
	v.Items, v.Extra = []backends.Item{{Name: KeyName(key)}}, nil
	v.Stale, v.assumedNew = true, true

	return v, p.streak && !p.unable && boottime.Now()-v.sent < clockFreshFor
}

// learn updates the predictor after an attempt to create a key without reading it first. Its arguments are the store's
// response to that attempt.
func (p *newKeyPredictor) learn(is View, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.unable = errors.Is(err, errors.ErrUnsupported)
	if err == nil {
		p.last = is
	}
}

// write stores d as the document of a key that is assumed to be new. v must come from predict.
//
// The returned View caches d, so that the document need not be decoded when the lease is released. Sharing d with the
// caller is safe: once the lease is granted, the caller uses d only for cleanup, and a new key has nothing to clean up.
func (p *newKeyPredictor) write(ctx context.Context, store backends.Creator, v View, d *state.Document, at state.Moment) (View, error) {
	data := d.Encode(at)

	is := View{Rules: v.Rules, sent: boottime.Now()}
	item, now, err := store.CreateIf(ctx, v.Items[0].Name, data, v.Rules)
	is.Items, is.Now, is.received = []backends.Item{item}, now, boottime.Now()
	p.learn(is, err)

	if errors.Is(err, errors.ErrUnsupported) {
		err = backends.ErrConflict
	}

	is.Rules, d.Rules = backends.Item{}, state.PauseRules{} // the pause rules do not affect a granted lease
	is.decoded = d

	return is, err
}
