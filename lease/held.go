package lease

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// held is a lease that was granted.
type held struct {
	b     *backend
	key   string
	slot  state.Slot
	grant backends.Grant
	asked atomic.Bool // a request to stop was seen

	interrupted, repeats *backends.Record
}

func (l *held) Grant() backends.Grant { return l.grant }

// Request implements full.Lease.
func (l *held) Request() backends.Request {
	s := &l.slot
	return backends.Request{Key: l.key, Owner: s.Owner, Host: s.Host, PID: s.PID, RunID: s.RunID, Zone: s.Zone, With: s.With, Job: s.Job}
}

// Interrupted implements full.Lease.
func (l *held) Interrupted() *backends.Record { return l.interrupted }

// FirstRepeat implements full.Lease.
func (l *held) FirstRepeat() *backends.Record { return l.repeats }

func (l *held) Files() []*os.File {
	if l.b.store.Can.Witness != nil && l.slot.Proof != "" {
		if f := l.b.store.Can.Witness.File(l.slot.Proof); f != nil {
			return []*os.File{f}
		}
	}
	return nil
}

// restoreTerms puts back the terms that an older release has dropped.
func (l *held) restoreTerms(d *state.Document) {
	if own := d.FindSlot(func(s *state.Slot) bool { return s.Token == l.slot.Token }); own != nil && own.Limit == 0 {
		own.Terms = l.slot.Terms
	}
}

// changeOrDisown changes the key's document for a request after which a lost lease needs nothing more. A report is none: its
// holder has to show that it lives until the store has taken it, or a waiter would repeat the job.
func (l *held) changeOrDisown(ctx context.Context, decide storage.Decision) error {
	err := l.b.store.ChangeCached(ctx, l.key, func(d *state.Document, at state.Moment) error {
		l.restoreTerms(d)
		return decide(d, at)
	})
	if errors.Is(err, backends.ErrLost) {
		l.disown()
	}
	return err
}

// disown frees what this process keeps for the lease. If the owner has asked for another lease since, that is still needed.
func (l *held) disown() {
	if c := l.b.owners.get(l.slot.Owner); c != nil && c.token.Load() == l.slot.Token {
		l.b.owners.remove(l.key, l.slot.Owner)
	}
}

func (l *held) Renew(ctx context.Context, ttl time.Duration) error {
	return l.b.store.Explain("renew the lease", l.changeOrDisown(ctx, func(d *state.Document, at state.Moment) error {
		return d.Renew(l.slot.Owner, l.slot.Token, ttl, at)
	}))
}

func (l *held) Release(ctx context.Context, end backends.End) error {
	var d *state.Document
	var at state.Moment
	err := l.changeOrDisown(ctx, func(current *state.Document, now state.Moment) error {
		d, at = current, now
		return d.Release(l.slot.Owner, l.slot.Token, end, l.b.store.Settings, at, storage.OutputName)
	})

	ended := at.Now
	if errors.Is(err, backends.ErrLost) { // an earlier try may have released the lease, and only its answer was lost
		rec, unanswered := archive.FindRecord(ctx, l.b.store, d, l.slot.Token, l.slot.At)
		if rec != nil && rec.Outcome.Released() {
			err, ended = nil, rec.EndedAt
		}
		err = cmp.Or(unanswered, err)
	}

	if err == nil {
		err = l.finish(ctx, end, ended, d, at)
	}
	return l.b.store.Explain("release the lease", err)
}

// finish follows the write of d, which has recorded that the run ended at that time.
func (l *held) finish(ctx context.Context, end backends.End, ended time.Time, d *state.Document, at state.Moment) error {
	if s := l.b.store.Can.Syncer; s != nil && end.Outcome == backends.Succeeded && l.slot.RunID != "" {
		if err := s.Sync(ctx); err != nil { // the run must not be started again after a power cut
			return err
		}
	}

	if end.At != nil {
		*end.At = ended
	}
	l.disown()
	l.b.queue.leaveQueue(ctx, l.slot.Owner)

	if l.asked.Load() || end.Outcome == backends.Stopped {
		_ = l.b.store.DeleteAll(ctx, storage.StopName(l.key, l.slot.Token)) // if this fails, a later sweep deletes the request
	}
	l.b.store.SaveOutput(ctx, l.slot.Record(l.key), end.Output)
	l.b.cleaner.AfterRecord(ctx, d, at)
	return nil
}
