package lease

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/reason"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A request to stop is a document of its own, named by the holder's token. In the key's document an older release would
// drop it. The holder deletes it after its release, and a sweep those that came too late.

type stopRequest struct {
	Reason string `json:"reason"`
}

// RequestStop implements backends.Stopper. It also asks holders that do not seem to obey: see state.Terms.
func (b *backend) RequestStop(ctx context.Context, key string, token int64, reason string) ([]backends.State, error) {
	var holders []backends.State
	err := b.legacy.Operate(ctx, key, func(d *state.Document, at state.Moment) error {
		holders = slices.DeleteFunc(d.States(at), func(s backends.State) bool {
			named := token == 0 || s.Token == token
			return !named || !d.RunsJob(s.Token, at)
		})
		if len(holders) == 0 {
			return backends.ErrNotHeld
		}
		return storage.ErrUnchanged
	})
	if err != nil {
		return nil, b.store.Explain("ask the job to stop", err)
	}

	err = backends.Each(len(holders), func(i int) error { return askToStop(ctx, b.store, key, holders[i].Token, reason) })
	return holders, b.store.Explain("ask the job to stop", err)
}

func askToStop(ctx context.Context, store *storage.Client, key string, token int64, reason string) error {
	_, err := store.Create(ctx, storage.StopName(key, token), state.Marshal(stopRequest{Reason: reason}))
	return err
}

// stopHolders asks those to stop whom r replaces, each once.
func (q *queue) stopHolders(ctx context.Context, d *state.Document, r backends.Request, w *waiter, at state.Moment) error {
	for _, l := range d.ToReplace(r, at) {
		token := l.Token
		if slices.Contains(w.asked, token) {
			continue
		}

		if err := askToStop(ctx, q.store, d.Key, token, reason.ReplacedBy(r.Holder)); err != nil {
			return err
		}
		w.asked = append(w.asked, token)
	}
	return nil
}

// stoppedEarly is the refusal of a run that was asked to stop under a lease that it never heard of, or nil. That lease has run
// out, so whoever asked takes the job for gone. It must not start under a new one.
func (b *backend) stoppedEarly(ctx context.Context, d *state.Document, r backends.Request, at state.Moment) error {
	if !b.owners.has(r.Owner) { // it has sent no write
		return nil
	}
	token := d.UnreceivedToken(r.Owner, at)
	if token == 0 {
		return nil
	}

	why, found, err := b.loadStop(ctx, storage.StopName(r.Key, token))
	if !found {
		return err
	}
	return &backends.HeldError{Key: r.Key, Final: true, Since: at.Now, Until: at.Now, Reason: "before its job could start, this run was " + why}
}

// stopDelay comes before the first look, so that a short job sends no request for it.
const stopDelay = time.Second

// AwaitStop implements backends.Stoppable.
func (l *held) AwaitStop(ctx context.Context) (string, error) {
	name := storage.StopName(l.key, l.slot.Token)

	for delay := stopDelay; backends.Sleep(ctx, delay); delay = paceOf(l.b.store).stop {
		l.b.awaitCreation(ctx, name)

		reason, found := l.b.readStop(ctx, name)
		if found {
			l.asked.Store(true)
			return reason, nil
		}
	}
	return "", ctx.Err()
}

// StopRequested implements backends.StopChecker.
func (l *held) StopRequested(ctx context.Context) bool {
	if l.asked.Load() { // the release has deleted the request
		return true
	}

	_, found := l.b.readStop(ctx, storage.StopName(l.key, l.slot.Token))
	return found
}

// awaitCreation returns when a document may exist. The embedded store only watches by looking far more often than needed.
func (b *backend) awaitCreation(ctx context.Context, name string) {
	can := b.store.Can
	for quiet := can.Watcher != nil && can.Witness == nil; quiet && backends.Ended(ctx) == nil; {
		watch, cancel := context.WithTimeout(ctx, b.store.Timeouts.StopWatch)
		err := can.Watcher.Watch(watch, name, "")
		quiet = err != nil && backends.Ended(watch) != nil
		cancel()
	}
}

func (b *backend) readStop(ctx context.Context, name string) (reason string, found bool) {
	ctx, cancel := storage.Lingering(ctx) // the release needs the connection
	defer cancel()

	reason, found, _ = b.loadStop(ctx, name) // the next look may work
	return reason, found
}

func (b *backend) loadStop(ctx context.Context, name string) (reason string, found bool, _ error) {
	v, err := b.store.Timed().Load(ctx, name)
	if err != nil || v.Items[0].Version == "" {
		return "", false, err
	}

	var request stopRequest
	_ = json.Unmarshal(v.Items[0].Data, &request) // it counts without a reason too
	return request.Reason, true, nil
}
