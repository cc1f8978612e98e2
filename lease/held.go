package lease

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// held is a lease that was granted.
type held struct {
	b     *backend
	key   string
	slot  slot
	grant backends.Grant
	asked atomic.Bool // a request to stop was seen
}

func (l *held) Grant() backends.Grant { return l.grant }

func (l *held) Files() []*os.File {
	if l.b.witness != nil && l.slot.Proof != "" {
		if f := l.b.witness.File(l.slot.Proof); f != nil {
			return []*os.File{f}
		}
	}
	return nil
}

// change is backend.change for the holder.
func (l *held) change(ctx context.Context, decide decision) error {
	err := l.b.change(ctx, l.key, "", true, func(d *document, at moment) error {
		if own := d.find(func(s *slot) bool { return s.Token == l.slot.Token }); own != nil && own.Limit == 0 {
			own.terms = l.slot.terms
		}
		return decide(d, at)
	})

	if errors.Is(err, backends.ErrLost) {
		l.unclaim()
	}
	return err
}

// unclaim does nothing if the owner has asked for another lease since.
func (l *held) unclaim() {
	if c := l.b.claimOf(l.slot.Owner); c != nil && c.token.Load() == l.slot.Token {
		l.b.unclaim(l.key, l.slot.Owner)
	}
}

func (l *held) Renew(ctx context.Context, ttl time.Duration) error {
	return l.b.fail("renew the lease", l.change(ctx, func(d *document, at moment) error {
		return d.renew(l.slot.Owner, l.slot.Token, ttl, at)
	}))
}

func (l *held) Release(ctx context.Context, end backends.End) error {
	var d *document
	var at moment
	err := l.change(ctx, func(current *document, now moment) error {
		d, at = current, now
		return d.release(l.slot.Owner, l.slot.Token, end, l.b.settings, at)
	})

	ended := at.now
	if errors.Is(err, backends.ErrLost) { // unless an earlier release was carried out
		rec, unanswered := l.b.recordOf(ctx, d, l.slot.Token, l.slot.At)
		if rec != nil && rec.Outcome.Released() {
			err, ended = nil, rec.EndedAt
		}
		err = cmp.Or(unanswered, err)
	}

	if s, ok := l.b.store.(backends.Syncer); ok && err == nil && end.Outcome == backends.Succeeded && l.slot.RunID != "" {
		err = s.Sync(ctx) // the run must not be started again after a power cut
	}
	if err != nil {
		return l.b.fail("release the lease", err)
	}

	if end.At != nil {
		*end.At = ended
	}
	l.unclaim()
	l.b.leaveQueue(ctx, l.slot.Owner)

	if l.asked.Load() || end.Outcome == backends.Stopped {
		_ = l.b.discard(ctx, stopName(l.key, l.slot.Token)) // or a later sweep does
	}
	l.b.keepOutput(ctx, l.slot.record(l.key), end.Output)
	l.b.tidy(ctx, d, at)
	return nil
}
