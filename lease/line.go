package lease

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Waiting runs stand in line, so that a release wakes one of them and not all. Each has a place, which is a document, and
// watches only the place before its own (with slots: as many places before). The first ones watch the key.
//
// The line is only an optimisation. Each run also checks the key every few seconds, so a dead run ahead of it costs no more
// than that.

// A place is kept for placeTTL after it was last written.
const (
	placeTTL  = 30 * time.Second
	placeLook = 5 * time.Second
)

// Wait returns nil when r may get the lease.
func (b *backend) Wait(ctx context.Context, r backends.Request) error {
	for began := time.Now(); ; {
		watched, left, err := b.look(ctx, r)
		if err == nil && left == 0 {
			return nil
		}
		if err == nil {
			err = b.sleep(ctx, watched, left, time.Since(began))
		}
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		if err != nil {
			late, cancel := context.WithTimeout(context.WithoutCancel(ctx), 200*time.Millisecond)
			b.leaveLine(late, r.Owner)
			cancel()
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return b.fail("wait", err)
		}
	}
}

// look returns which document to watch, and for how long. That is 0 if r may get the lease now, or is done.
func (b *backend) look(ctx context.Context, r backends.Request) (watched backends.Item, left time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	v, err := b.read(ctx, r.Key, r.RunID)
	if err != nil {
		return watched, 0, err
	}
	at := b.moment(v)
	d, err := b.document(r.Key, r.RunID, v, at)
	var no *backends.HeldError
	if err != nil || !errors.As(d.refusal(r, at), &no) {
		return watched, 0, err
	}
	left = placeLook
	if !no.Until.IsZero() { // with a blurred clock the time may be up, and the lease not
		left = min(left, max(no.Left+time.Millisecond, 50*time.Millisecond))
	}
	if b.watcher == nil || no.Reason == backends.SameRun {
		return v.items[0], left, nil
	}
	before, err := b.stand(ctx, r, at)
	if before.Version != "" {
		return before, placeLook, err
	}
	return v.items[0], left, err
}

// sleep returns when the document may have changed, or after left.
func (b *backend) sleep(ctx context.Context, watched backends.Item, left, waited time.Duration) error {
	if b.watcher == nil { // a run that has waited long can wait a little longer
		backends.Sleep(ctx, min(left, max(waited/20, 50*time.Millisecond)))
		return nil
	}
	until, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	if err := b.watcher.Watch(until, watched.Name, watched.Version); backends.Ended(until) == nil {
		return err
	}
	return nil
}

// stand returns the place that r has to watch, or nothing for the first ones.
func (b *backend) stand(ctx context.Context, r backends.Request, at moment) (before backends.Item, err error) {
	mine, err := b.place(ctx, r, at)
	if err != nil {
		return before, err
	}
	names, err := b.list(ctx, linePrefix(r.Key))
	names = slices.DeleteFunc(names, func(name string) bool { return name >= mine.Name })
	slices.Sort(names)
	for i := len(names) - r.Slots; i >= 0 && err == nil; i-- {
		var v view
		if v, err = b.load(ctx, names[i]); err == nil && waits(v.items[0], at) {
			return v.items[0], nil
		}
		b.deleteSome(ctx, names[i:i+1]) // its run has died, or has left just now
	}
	return before, err
}

// place keeps the place of r in line. It is written now and then, since each write wakes the run behind it.
func (b *backend) place(ctx context.Context, r backends.Request, at moment) (backends.Item, error) {
	b.mu.Lock()
	mine := b.places[r.Owner]
	b.mu.Unlock()
	soon := at
	if soon.early = at.early.Add(placeTTL * 2 / 3); waits(mine, soon) {
		return mine, nil
	}
	until := []byte(at.late.Add(placeTTL).Format(time.RFC3339Nano))
	v, err := view{}, error(backends.ErrConflict)
	if mine.Name != "" {
		v, err = b.write(ctx, mine.Name, mine.Version, until)
	}
	if errors.Is(err, backends.ErrConflict) { // it has none yet, or was silent for too long
		name := fmt.Sprintf("%s%016d-%s", linePrefix(r.Key), at.now.UnixMicro(), r.Owner) // names sort by time
		v, err = b.write(ctx, name, "", until)
	}
	if err != nil {
		return mine, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.places[r.Owner] = v.items[0]
	return v.items[0], nil
}

// waits reports whether the run of a place was heard of lately.
func waits(place backends.Item, at moment) bool {
	until, err := time.Parse(time.RFC3339Nano, string(place.Data))
	return err == nil && at.early.Before(until)
}

// leaveLine gives up a place in line.
func (b *backend) leaveLine(ctx context.Context, owner string) {
	b.mu.Lock()
	place, ok := b.places[owner]
	delete(b.places, owner)
	b.mu.Unlock()
	if ok {
		_ = b.store.Delete(ctx, place.Name) // it would end by itself
	}
}

// countWaiting counts the places in line, if there are lines.
func (b *backend) countWaiting(ctx context.Context, all []backends.State, keys []string) error {
	if b.watcher == nil {
		return nil
	}
	prefix := "w/"
	if len(keys) == 1 {
		prefix = linePrefix(keys[0])
	}
	names, err := b.list(ctx, prefix)
	if err != nil {
		return err
	}
	v, err := b.load(ctx, names...)
	if err != nil {
		return err
	}
	waiting := map[string]int{}
	for _, p := range v.items {
		if waits(p, b.moment(v)) {
			waiting[p.Name[:strings.LastIndexByte(p.Name, '/')+1]]++
		}
	}
	for i := range all {
		n := waiting[linePrefix(all[i].Key)]
		all[i].Waiters = &n
	}
	return nil
}
