package lease

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// stopRequest is a request for a lease holder to stop its job. Each request is a separate document,
// named after the lease's token.
//
// The holder deletes the request after releasing its lease. Cleanup deletes any request written
// after the release.
type stopRequest struct {
	Reason string `json:"reason"`
}

// RequestStop implements core.Backend.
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

	err = parallel.Each(len(holders), func(i int) error { return askToStop(ctx, b.store, key, holders[i].Token, reason) })
	return holders, b.store.Explain("ask the job to stop", err)
}

func askToStop(ctx context.Context, store *storage.Client, key string, token int64, reason string) error {
	_, err := store.Create(ctx, storage.StopName(key, token), state.Marshal(stopRequest{Reason: reason}))
	return err
}

// stopHolders writes one stop request for each holder that r replaces.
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

// stoppedEarly returns a non-retryable error if run r was asked to stop before it could start its
// job.
//
// For example, r is granted a lease but the response is lost. An operator then requests a stop,
// sees the lease expire, and concludes that the job has stopped. When r retries, it must not start
// the job under a new lease.
func (b *backend) stoppedEarly(ctx context.Context, d *state.Document, r backends.Request, at state.Moment) error {
	if !b.owners.has(r.Owner) { // the run has sent no write, so it cannot have had a lease
		return nil
	}
	token := d.UnreceivedToken(r.Owner, at)
	if token == 0 {
		return nil
	}

	why, found, err := b.loadStop(ctx, storage.StopName(r.Key, token))
	if !found || reason.IsUnlock(why) {
		return err
	}
	return &backends.HeldError{Key: r.Key, Final: true, Since: at.Now, Until: at.Now, Reason: "before its job could start, this run was " + why}
}

// stopDelay is the delay before the first check for a stop request, so that short jobs avoid the
// extra read.
const stopDelay = time.Second

// AwaitStop implements core.Lease.
func (l *held) AwaitStop(ctx context.Context) (string, error) {
	name := storage.StopName(l.key, l.slot.Token)

	for delay := stopDelay; retry.Sleep(ctx, delay); delay = paceOf(l.b.store).stop {
		l.b.awaitCreation(ctx, name)

		reason, found := l.b.readStop(ctx, name)
		if found {
			l.asked.Store(&reason)
			return reason, nil
		}
	}
	return "", cmp.Or(ctx.Err(), context.DeadlineExceeded) // see retry.Sleep
}

// StopRequested implements core.Lease. It ignores the stop request of an unlock, which
// ends only this lease and not the remaining runs of --catch-up.
func (l *held) StopRequested(ctx context.Context) bool {
	if why := l.asked.Load(); why != nil { // releasing the lease may already have deleted the stop request
		return !reason.IsUnlock(*why)
	}

	why, found := l.b.readStop(ctx, storage.StopName(l.key, l.slot.Token))
	return found && !reason.IsUnlock(why)
}

// awaitCreation waits for a notification that the named document has been created. It can return
// early, so the caller must check whether the document exists.
//
// It does not wait at all on stores without notifications. That includes SQLite, whose Watch method
// only simulates notifications by polling, far more often than is needed here.
func (b *backend) awaitCreation(ctx context.Context, name string) {
	can := b.store.Can
	for quiet := can.Watcher != nil && can.Witness == nil; quiet && retry.Ended(ctx) == nil; {
		watch, cancel := context.WithTimeout(ctx, b.store.Timeouts.StopWatch)
		err := can.Watcher.Watch(watch, name, "")
		quiet = err != nil && retry.Ended(watch) != nil
		cancel()
	}
}

func (b *backend) readStop(ctx context.Context, name string) (reason string, found bool) {
	ctx, cancel := storage.Lingering(ctx) // keep the connection intact for releasing the lease
	defer cancel()

	reason, found, _ = b.loadStop(ctx, name) // on error, the next poll retries
	return reason, found
}

func (b *backend) loadStop(ctx context.Context, name string) (reason string, found bool, _ error) {
	v, err := b.store.Timed().Load(ctx, name)
	if err != nil || v.Items[0].Version == "" {
		return "", false, err
	}

	var request stopRequest
	_ = json.Unmarshal(v.Items[0].Data, &request) // a stop request is valid even if its reason cannot be parsed
	return request.Reason, true, nil
}
