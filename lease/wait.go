package lease

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A waiter watches the place ahead of it, and only the first ones watch the key. So a release wakes one run, however
// many wait.

// outlook is what a waiter has seen, and what it waits for.
type outlook struct {
	w       *waiter
	v       view
	watched backends.Item
	longest time.Duration // until the next look, if nothing is reported
	poll    time.Duration // the same if nothing can be
}

// Wait returns nil when r may get the lease, or never will.
func (b *backend) Wait(ctx context.Context, r backends.Request) error {
	for {
		o, err := b.look(ctx, r)
		if err == nil && (o == nil || b.sleep(ctx, r, o)) {
			return nil
		}

		if ended := backends.Ended(ctx); ended != nil {
			return ended
		}
		if err != nil {
			return b.fail("wait", err)
		}
	}
}

// look keeps the run's place, and returns nil if the wait is over.
func (b *backend) look(ctx context.Context, r backends.Request) (*outlook, error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()

	w := b.waiterOf(r.Owner)
	var nearest []string
	if w != nil {
		nearest = w.ahead[:min(len(w.ahead), r.Slots)]
	}

	v, err := b.read(ctx, r.Key, r.RunID, nearest...)
	if err != nil {
		return nil, err
	}
	at := b.moment(v)
	d, err := b.document(r.Key, r.RunID, v, at)
	if err != nil {
		return nil, err
	}

	refusal := d.refusalOf(r, w, at)
	if final(refusal) || d.of(r.Owner, at) != nil || refusal == nil && w == nil && !d.queued(at) {
		return nil, nil
	}
	no, _ := errors.AsType[*backends.HeldError](refusal)

	if w == nil {
		w, err = b.join(ctx, d, r, at)
		if err != nil {
			return nil, err
		}
	}

	ahead, err := b.stand(ctx, d, r, w, v, no)
	if err != nil {
		return nil, err
	}

	if no == nil && ahead.place == nil {
		w.giveTurn(v)
		return nil, nil
	}

	if r.Replace && no != nil && d.Queue.Replacer == w.place.ticket {
		err = b.stopHolders(ctx, d, r, w, at)
	}
	return w.outlook(d, v, no, ahead, at), err
}

// stand keeps the place alive and known, and returns who is ahead. The first waiter sends no request once the key is free.
func (b *backend) stand(ctx context.Context, d *document, r backends.Request, w *waiter, v view,
	no *backends.HeldError) (obstacle, error) {
	at := b.moment(v)
	asOf, due := w.asOf(at), w.due(at)
	first := len(w.ahead) == 0 && w.place.live(at.now)
	if first && no == nil {
		return obstacle{}, nil
	}

	if due {
		if err := b.keepPlace(ctx, w, at); err != nil {
			return obstacle{}, err
		}
	}
	if w.unannounced(d) {
		if err := b.announce(ctx, d.Key, w, v); err != nil {
			return obstacle{}, err
		}
	}

	if no != nil && no.Reason == backends.SameRun { // only the end of that run matters for now
		return obstacle{}, nil
	}

	o := d.obstacleTo(r, parsePlaces(v.also), asOf, at)
	if o.alone || first && !due {
		return o, nil
	}

	names, err := b.listAhead(ctx, d, w)
	if err != nil {
		return o, err
	}
	w.ahead = slices.DeleteFunc(names, func(name string) bool { return path.Base(name) == d.Queue.Served })

	o, read, err := b.findObstacle(ctx, d, r, w.ahead, asOf, at)
	b.deleteSome(ctx, deserted(read, asOf))
	return o, err
}

// unannounced reports whether newcomers, or earlier replacers, could overlook the waiter.
func (w *waiter) unannounced(d *document) bool {
	return d.Queue.Until.Before(w.place.Until) || w.place.Replace && d.Queue.Replacer < w.place.ticket
}

// announce notes the waiter in the key's document. The note outlasts the place, since each write costs the holder a
// round trip.
func (b *backend) announce(ctx context.Context, key string, w *waiter, v view) error {
	return b.changeFrom(ctx, key, "", v, func(d *document, _ moment) error {
		if !w.unannounced(d) {
			return errSame
		}

		d.Did = "awaited by " + w.place.Holder
		d.Queue.Until = latest(d.Queue.Until, w.place.Until.Add(2*w.pace.life))
		if w.place.Replace {
			d.Queue.Replacer = max(d.Queue.Replacer, w.place.ticket)
		}
		return nil
	})
}

// outlook chooses what to watch, and for how long.
func (w *waiter) outlook(d *document, v view, no *backends.HeldError, ahead obstacle, at moment) *outlook {
	o := &outlook{w: w, v: v, watched: v.items[0], longest: w.untilBeat(at), poll: w.interval(d, w.ahead)}
	until := func(left time.Duration) { // with a blurred clock the time may be up, and the lease not
		o.longest = min(o.longest, max(left+time.Millisecond, 2*w.pace.fastest))
	}

	if ahead.place != nil {
		until(ahead.Until.Sub(at.now))
	}
	if ahead.alone && !w.place.Replace { // a replacer has to see each new holder, and newer replacers
		o.watched = ahead.item
		return o
	}

	if ahead.place == nil && no.Reason != backends.SameRun {
		o.poll = w.interval(d, nil) // whoever is ahead is dead, or has a slot of their own
	}

	if no == nil {
		until(4 * w.pace.slowest) // the one ahead may give up without touching the key
	} else if !no.Until.IsZero() {
		until(no.Left)
	}
	return o
}

// sleep returns when it is worth looking again. It reports true if it has seen already that the run's turn has come.
func (b *backend) sleep(ctx context.Context, r backends.Request, o *outlook) (turn bool) {
	ctx, cancel := context.WithTimeout(ctx, o.longest)
	defer cancel()

	notifier, notifies := b.store.(backends.Notifier)
	err := errors.ErrUnsupported
	switch {
	case notifies && len(o.w.ahead) == 0:
		var next backends.Item
		next, err = notifier.Next(ctx, o.watched.Name, o.watched.Version)
		turn = err == nil && b.freed(r, o, next)
	case b.watcher != nil:
		err = b.watcher.Watch(ctx, o.watched.Name, o.watched.Version)
	}

	if err != nil { // if the store is down, the next look says so
		backends.Sleep(ctx, o.poll)
	}
	return turn
}

// freed gives the first waiter its turn if the key's new document allows it, and no archive has to be read with that.
func (b *backend) freed(r backends.Request, o *outlook, next backends.Item) bool {
	v := o.v
	v.items, v.old = []backends.Item{next}, true
	at := b.moment(v)

	d, err := b.document(r.Key, r.RunID, v, at)
	if err != nil || r.RunID != "" && d.Moved || d.refusalOf(r, o.w, at) != nil {
		return false
	}

	o.w.giveTurn(v)
	return true
}
