package lease

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// claim stands for a lease that this process has, or may have because it has sent a write.
type claim struct {
	unanswered atomic.Bool  // a write may still be on its way
	founding   atomic.Bool  // a write was to create the document, and nothing was granted since; see outdated
	token      atomic.Int64 // of the owner's newest lease
}

func (b *backend) claim(owner string) *claim {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.claims[owner] == nil {
		b.claims[owner] = &claim{}
	}
	return b.claims[owner]
}

// claimOf returns nil if the owner has no claim.
func (b *backend) claimOf(owner string) *claim {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.claims[owner]
}

// unclaim frees what was kept for a run that has no lease any more.
func (b *backend) unclaim(key, owner string) {
	b.mu.Lock()
	delete(b.claims, owner)
	delete(b.written, KeyName(key))
	b.mu.Unlock()

	if b.witness != nil {
		b.witness.Leave(owner)
	}
}

// attend returns the proof that the holder lives. It exists before anybody can see the lease.
func (b *backend) attend(r backends.Request) string {
	//lint:ignore SA1019 older programs set it
	if b.witness == nil || r.Loose || r.Detached {
		return ""
	}
	return b.witness.Attend(r.Owner)
}

// acquisition is one call of Acquire.
type acquisition struct {
	b      *backend
	r      backends.Request
	waiter *waiter // nil for a newcomer
	turn   bool    // Wait has just seen that nobody is ahead

	// As of the last decision:
	d     *document
	at    moment
	lease *held
}

func (b *backend) Acquire(ctx context.Context, r backends.Request) (backends.Lease, error) {
	if err := backends.CheckKey(r.Key); err != nil {
		return nil, err
	}
	if r.TTL < 5*time.Second && b.blur() >= time.Second {
		return nil, &backends.UsageError{
			What:   "a TTL of " + r.TTL.String(),
			Why:    "the clock of " + b.Name() + " has only whole seconds",
			Remedy: "give a TTL of at least 5s",
		}
	}

	a := &acquisition{b: b, r: r, waiter: b.waiterOf(r.Owner)}
	err := a.ask(ctx)

	switch c := b.claimOf(r.Owner); {
	case err == nil:
		a.granted(ctx)
		return a.lease, nil
	case c == nil:
	case !backends.Positive(err):
		c.unanswered.Store(true)
	case !c.unanswered.Load():
		b.unclaim(r.Key, r.Owner)
	}

	a.refused(ctx, err)
	return nil, b.fail("take the lease", err)
}

// ask begins with the document that ended the wait, if there is one. Then a handover takes a single request.
func (a *acquisition) ask(ctx context.Context) error {
	decide := func(d *document, at moment) error { return a.decide(ctx, d, at) }

	v, ready := a.waiter.takeTurn()
	if !ready {
		return a.b.change(ctx, a.r.Key, a.r.RunID, false, decide)
	}

	a.turn = true
	return a.b.changeFrom(ctx, a.r.Key, a.r.RunID, v, decide)
}

func (a *acquisition) decide(ctx context.Context, d *document, at moment) error {
	b, r, turn := a.b, a.r, a.turn
	a.d, a.at, a.turn = d, at, false

	warning, err := b.checkRetention(r)
	if err != nil {
		return err
	}

	unmigrated, err := b.admit(ctx, d, r)
	if err != nil {
		return err
	}

	warnings := []string{warning, unmigrated}
	if s, ok := b.store.(interface{ Warning() string }); ok {
		warnings = append(warnings, s.Warning())
	}

	if !turn && d.of(r.Owner, at) == nil {
		if err := b.refusal(ctx, d, r, a.waiter, at); err != nil {
			return err
		}
	}

	lastZone := d.lastZone(r)
	l, err := d.acquire(r, b.settings, at)
	if err != nil {
		return err
	}

	c := b.claim(r.Owner)
	if d.Rev == 0 {
		c.founding.Store(true)
	} else if c.founding.Load() && outdated(l.At, at.now) {
		l.Token = d.nextToken(0, at)
	}

	c.token.Store(l.Token)
	l.Proof = b.attend(r)
	if a.waiter != nil {
		d.Queue.Served = a.waiter.place.ticket
	}

	a.lease = &held{b: b, key: r.Key, slot: *l, grant: l.grant()}
	a.lease.grant.LastZone = lastZone
	a.lease.grant.OtherSchedule = d.otherSchedule(r)
	a.lease.grant.Warning = strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), "; ")
	return nil
}

func (a *acquisition) granted(ctx context.Context) {
	a.b.claim(a.r.Owner).founding.Store(false)

	if a.waiter != nil { // the job need not wait for this; Release and Close do
		a.waiter.served.Store(true)
		go a.b.leave(context.WithoutCancel(ctx), a.waiter)
	}

	if a.lease.slot.Takeover { // a job that always crashes never gets to a release
		ctx, cancel := context.WithTimeout(ctx, min(a.r.TTL/4, time.Second))
		defer cancel()
		a.b.tidy(ctx, a.d, a.at)
	}
}

// refused records a refusal that ends the run. To any other it adds the place in the queue.
func (a *acquisition) refused(ctx context.Context, err error) {
	no, isHeld := errors.AsType[*backends.HeldError](err)

	switch {
	case a.d == nil:
	case final(err), isHeld && a.r.Last:
		a.b.leaveQueue(ctx, a.r.Owner)
		a.d.adopt(a.b.settings, a.at)
		_ = a.b.refused(ctx, a.d, a.r.Owner, a.r.Refused(err, a.at.now)) // failing to record it changes nothing
	case isHeld:
		no.Place = a.b.position(ctx, a.d, a.waiter, a.at)
	}
}

// final reports whether err is a refusal that waiting does not change.
func final(err error) bool {
	no, isHeld := errors.AsType[*backends.HeldError](err)
	_, isDone := errors.AsType[*backends.DoneError](err)
	return isDone || isHeld && no.Final
}

// Probe implements backends.Prober. It may be called while the same run waits.
func (b *backend) Probe(ctx context.Context, r backends.Request) error {
	if err := backends.CheckKey(r.Key); err != nil {
		return err
	}

	return b.fail("look at the lease", b.change(ctx, r.Key, r.RunID, false, func(d *document, at moment) error {
		if d.of(r.Owner, at) != nil {
			return errSame
		}
		if err := cmp.Or(b.requireMigrated(ctx, d), d.Layout.doneEarly(r)); err != nil {
			return err
		}
		if err := b.restoreCopied(ctx, d, r, at); err != nil {
			return err
		}

		w := b.waiterOf(r.Owner).snapshot(r, at)
		err := b.refusal(ctx, d, r, w, at)
		if no, isHeld := errors.AsType[*backends.HeldError](err); isHeld && w != nil {
			no.Place = b.position(ctx, d, w, at)
		}
		return cmp.Or(err, errSame)
	}))
}

// Abandon writes the document even if it finds no lease. The write of Acquire may still be on its way, and the new
// version makes it fail.
func (b *backend) Abandon(ctx context.Context, r backends.Request) error {
	defer b.leaveQueue(ctx, r.Owner)
	if b.claimOf(r.Owner) == nil {
		return nil
	}

	err := b.change(ctx, r.Key, "", true, func(d *document, at moment) error {
		d.abandon(r.Owner, at)
		return nil
	})
	if err == nil {
		b.unclaim(r.Key, r.Owner)
	}
	return b.fail("release the lease", err)
}
