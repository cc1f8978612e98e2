package lease

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A request to stop is a document of its own, named by the holder's token. In the key's document an older release would
// drop it. The holder deletes it after its release, and a sweep those that came too late.

type stopRequest struct {
	Reason string `json:"reason"`
}

func stopName(key string, token int64) string { return fmt.Sprintf("c/%s/%d", escape(key), token) }

// RequestStop implements backends.Stopper. It also asks holders that do not seem to obey: see terms.
func (b *backend) RequestStop(ctx context.Context, key string, token int64, reason string) ([]backends.State, error) {
	var holders []backends.State
	err := b.operate(ctx, key, func(d *document, at moment) error {
		holders = slices.DeleteFunc(d.states(at), func(s backends.State) bool {
			return s.State != backends.Held || s.Ended || token != 0 && s.Token != token
		})
		if len(holders) == 0 {
			return backends.ErrNotHeld
		}
		return errSame
	})
	if err != nil {
		return nil, b.fail("ask the job to stop", err)
	}

	err = backends.Each(len(holders), func(i int) error { return b.askToStop(ctx, key, holders[i].Token, reason) })
	return holders, b.fail("ask the job to stop", err)
}

func (b *backend) askToStop(ctx context.Context, key string, token int64, reason string) error {
	_, err := b.create(ctx, stopName(key, token), marshal(stopRequest{Reason: reason}))
	return err
}

// stopHolders asks those to stop whom r replaces, each once.
func (b *backend) stopHolders(ctx context.Context, d *document, r backends.Request, w *waiter, at moment) error {
	for _, token := range d.replaced(r, at) {
		if slices.Contains(w.asked, token) {
			continue
		}

		if err := b.askToStop(ctx, d.Key, token, "replaced by "+r.Holder); err != nil {
			return err
		}
		w.asked = append(w.asked, token)
	}
	return nil
}

// replaced returns the tokens of the holders that have to go for r to run: the one with its run id, and the oldest.
func (d *document) replaced(r backends.Request, at moment) (tokens []int64) {
	if d.paused(at) {
		return nil
	}

	rest := *d
	rest.Slots = slices.DeleteFunc(slices.Clone(d.Slots), func(l slot) bool { return !l.live(at) })

	for len(rest.Slots) > 0 {
		no, isHeld := errors.AsType[*backends.HeldError](rest.refusal(r, at))
		if !isHeld || no.Final {
			break
		}

		token := no.Token
		if no.Reason != backends.SameRun {
			token = slices.MinFunc(rest.Slots, func(a, b slot) int { return cmp.Compare(a.Token, b.Token) }).Token
		}
		tokens = append(tokens, token)
		rest.Slots = slices.DeleteFunc(rest.Slots, func(l slot) bool { return l.Token == token })
	}
	return tokens
}

const (
	stopDelay = time.Second      // before the first look, so that a short job sends no request for it
	stopWatch = 20 * time.Second // of one watch, whose connection may have died in silence
)

// AwaitStop implements backends.Stoppable.
func (l *held) AwaitStop(ctx context.Context) (string, error) {
	name := stopName(l.key, l.slot.Token)

	for pause := stopDelay; backends.Sleep(ctx, pause); pause = l.b.pace().stop {
		l.b.awaitCreation(ctx, name)

		reason, found := l.b.readStop(ctx, name)
		if found {
			l.asked.Store(true)
			return reason, nil
		}
	}
	return "", ctx.Err()
}

// awaitCreation returns when a document may exist. The embedded store only watches by looking far more often than needed.
func (b *backend) awaitCreation(ctx context.Context, name string) {
	for quiet := b.watcher != nil && b.witness == nil; quiet && backends.Ended(ctx) == nil; {
		watch, cancel := context.WithTimeout(ctx, stopWatch)
		err := b.watcher.Watch(watch, name, "")
		quiet = err != nil && backends.Ended(watch) != nil
		cancel()
	}
}

func (b *backend) readStop(ctx context.Context, name string) (reason string, found bool) {
	ctx, cancel := lingering(ctx) // the release needs the connection
	defer cancel()

	v, err := b.fetch(ctx, name)
	if err != nil || v.items[0].Version == "" {
		return "", false
	}

	var request stopRequest
	_ = json.Unmarshal(v.items[0].Data, &request) // it counts without a reason too
	return request.Reason, true
}
