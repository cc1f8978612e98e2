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
	asked atomic.Pointer[string] // the reason of the stop request, once one has been seen

	expires    atomic.Pointer[time.Time] // set by the last confirmed renewal; nil before the first
	mayOverlap bool                      // see core.Request.MayOverlap
	firstPage  atomic.Int64              // the oldest history page that can hold this run's record

	interrupted, repeats, previous *backends.Record
	announced                      bool
}

func (l *held) Grant() backends.Grant { return l.grant }

// Request implements core.Lease.
func (l *held) Request() backends.Request {
	s := &l.slot
	return backends.Request{Key: l.key, Owner: s.Owner, Host: s.Host, PID: s.PID, RunID: s.RunID, Zone: s.Zone, With: s.With, Job: s.Job}
}

// Interrupted implements core.Lease.
func (l *held) Interrupted() *backends.Record { return l.interrupted }

// FirstRepeat implements core.Lease.
func (l *held) FirstRepeat() *backends.Record { return l.repeats }

// Announced implements core.Lease.
func (l *held) Announced() bool { return l.announced }

// PreviousRun implements core.Lease.
func (l *held) PreviousRun() *backends.Record { return l.previous }

// Syncers implements core.Lease.
func (l *held) Syncers() []backends.Syncer {
	countsAttempt := l.slot.Job == "" // an additional key does not
	if s := l.b.store.Can.Syncer; s != nil && countsAttempt {
		return []backends.Syncer{s}
	}
	return nil
}

func (l *held) Files() []*os.File {
	if l.b.store.Can.Witness != nil && l.slot.Proof != "" {
		if f := l.b.store.Can.Witness.File(l.slot.Proof); f != nil {
			return []*os.File{f}
		}
	}
	return nil
}

// changeOrDisown updates the key's document by calling decide. If the lease turns out to be lost,
// it also frees the resources that this process holds for the lease.
//
// Do not use changeOrDisown to store the job's result. Some stores rely on those resources to
// detect that the holder is alive, so freeing them before the result is stored would look like a
// crash, and a waiting run would repeat the job.
func (l *held) changeOrDisown(ctx context.Context, store *storage.Client, decide storage.Decision) error {
	err := store.ChangeCached(ctx, l.key, decide)
	if errors.Is(err, backends.ErrLost) {
		l.disown()
	}
	return err
}

// disown frees this process's in-memory state for the run that held the lease. It does nothing if
// the run has since requested a newer lease, because that lease uses the same state.
func (l *held) disown() {
	if c := l.b.owners.get(l.slot.Owner); c != nil && c.token.Load() == l.slot.Token {
		l.b.owners.remove(l.key, l.slot.Owner)
	}
}

func (l *held) Renew(ctx context.Context, ttl time.Duration) error {
	var expires time.Time

	err := l.changeOrDisown(ctx, l.b.store, func(d *state.Document, at state.Moment) error {
		expires = at.Late.Add(ttl)
		return d.Renew(l.slot.Owner, l.slot.Token, ttl, at)
	})
	if err == nil {
		l.expires.Store(&expires)
	}
	return l.b.store.Explain("renew the lease", err)
}

func (l *held) Release(ctx context.Context, end backends.End) error {
	_, err := l.release(ctx, end, func(ctx context.Context, via route) (recorded, error) { return l.tryRelease(ctx, via, end) })
	return l.b.store.Explain("release the lease", err)
}

func (l *held) tryRelease(ctx context.Context, via route, end backends.End) (r recorded, err error) {
	err = l.changeOrDisown(ctx, via.store, func(d *state.Document, at state.Moment) error {
		if err := via.check(d); err != nil {
			return err
		}

		r = recorded{d: d, at: at, ended: at.Now}
		err := d.Release(l.slot.Owner, l.slot.Token, end, via.store.Settings, at, r.outputName)
		if !errors.Is(err, backends.ErrLost) {
			return err
		}

		// An earlier request whose response was lost may already have released the lease.
		rec, unanswered := l.findRecord(ctx, via, d, l.isOwnRecord)
		if rec == nil || !rec.Outcome.Released() {
			return cmp.Or(unanswered, err)
		}

		r.ended, r.output = rec.EndedAt, rec.Output
		return confirmFound(ctx, rec)
	})
	return r, err
}

func (l *held) isOwnRecord(r backends.Record) bool { return r.Token == l.slot.Token }

// findRecord returns a matching record that was written since the lease was granted, or nil.
func (l *held) findRecord(ctx context.Context, via route, d *state.Document, match func(backends.Record) bool) (*backends.Record, error) {
	if next := int64(d.Log.Next); next < l.firstPage.Load() { // the store has lost data
		l.firstPage.Store(next)
	}
	return archive.FindRecord(ctx, via.store, d, int(l.firstPage.Load()), l.slot.At, match)
}

// finish performs the steps of a release that follow recording the result, such as saving the job's
// output and cleaning up. It uses the backend via, because that backend's connection is known to
// work.
func (l *held) finish(ctx context.Context, via *backend, end backends.End, r recorded) error {
	if s := via.store.Can.Syncer; s != nil && end.Outcome == backends.Succeeded && l.slot.RunID != "" {
		if err := s.Sync(ctx); err != nil { // a success must be durable, or a power failure could repeat the job
			return err
		}
	}

	if end.At != nil {
		*end.At = r.ended
	}
	l.disown()
	l.b.queue.leaveQueue(ctx, l.slot.Owner)

	if l.asked.Load() != nil || end.Outcome == backends.Stopped {
		// Ignore the error: a later cleanup deletes the stop request.
		_ = via.store.DeleteAll(ctx, storage.StopName(l.key, l.slot.Token))
	}
	via.store.SaveOutput(ctx, l.key, r.output, end.Output)
	via.cleaner.AfterRecord(ctx, r.d, r.at)
	return nil
}
