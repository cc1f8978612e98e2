package storage

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// A program that uses a new key for every lock, such as one per order, gains nothing from reading
// each key first. After consecutive new keys, the client assumes that the next key is also new, and
// writes without reading.
//
// The read would also have returned the store's time, the store-wide pause rules and the minimum
// for new fencing tokens. The client estimates the time from a recent response, and reuses the
// rules and the minimum, which share one document.
//
// The write succeeds only if that document is unchanged and the key does not exist. If either
// condition fails, or the lease would be refused, the client falls back to a normal read.

// clockFreshFor is how long the store's time may be extrapolated from one response.
const clockFreshFor = time.Second

// newKeyPredictor uses recent reads to predict whether the next key will be new, so that reading it
// can be skipped.
type newKeyPredictor struct {
	mu     sync.Mutex
	key    string // the last key read, if it was new
	streak bool   // true if at least two consecutive keys were new
	last   View   // the latest response for a new key
	unable bool   // true if the store does not support the conditional create
}

// note records whether a read found that key does not exist yet, in order to predict whether the
// next key will be new. v must contain the result of reading the key's document and the pause
// rules.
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

// predict reports whether key is likely to be new, so that reading it can be skipped. It also
// returns a View that simulates a read in which the key was not found.
func (p *newKeyPredictor) predict(key string) (View, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	v := p.last
	v.Items, v.Extra = []backends.Item{{Name: KeyName(key)}}, nil
	v.Stale, v.assumedNew = true, true

	return v, p.streak && !p.unable && boottime.Now()-v.sent < clockFreshFor
}

// learn records the store's response (`is` and err) to a write that assumed a key was new instead
// of reading it first. The predictor uses the response to decide whether to skip the read for the
// next key.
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
// The returned View keeps a pointer to d, which saves decoding the document when the lease is
// released. No copy is needed, because the caller's only remaining use of d is cleanup, which does
// nothing for a new key.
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
