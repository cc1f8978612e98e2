// Package take asks stores for a lease: again while nobody knows the answer, in time while another has it, and several at once.
package take

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// quickAbandon is how long giving back an unanswered acquire may take, so that an attempt without an answer ends within
// the backend timeout and one second.
const quickAbandon = 700 * time.Millisecond

// AbandonTime is how long that may take once lockrun is told to end.
const AbandonTime = time.Second

// Asker asks one backend for one lease, again where nobody knows the answer, and waits where it is held.
type Asker struct {
	Backend  backends.Backend
	Request  backends.Request
	Wait     time.Duration // 0 refuses at once, WaitForever never gives up
	Timeout  time.Duration // bound on each exchange, and on all attempts that stay without an answer
	Now      func() time.Duration
	OnWait   func(*backends.HeldError) // told once, before the first wait
	OnOutage func(error)               // told once, where the store stops answering a waiter; nil: an outage ends the wait
}

// Granted is a lease and when it was asked for.
type Granted struct {
	Lease  backends.Lease
	SentAt time.Duration
}

// Acquire returns a lease, or the refusal, or an error that means "not known". ctx ends the exchange under way and the wait; there
// is no lease then. Whatever a request without an answer may have taken is given back, as far as the store can be reached.
//
// A first attempt without an answer is the last one. A waiter, who knows from an earlier answer that the store and its key
// are there, sits an outage out for as long as it would have waited anyway.
func (a *Asker) Acquire(ctx context.Context) (Granted, error) {
	if err := ctx.Err(); err != nil {
		return Granted{}, err
	}
	start := a.Now() - a.Request.Waited // the wait for another store counts
	refused, silent := false, false
	for back := (Backoff{First: 25 * time.Millisecond, Most: time.Second}); ; {
		if refused {
			a.Request.Waited = a.Now() - start
		}
		a.Request.Last = a.left(start) == 0
		g, err := a.ask(ctx)
		unknown := err != nil && !backends.Positive(err)
		var held *backends.HeldError
		switch {
		case ctx.Err() != nil && (unknown || err == nil):
			return Granted{}, cmp.Or(Abandon(a.Backend, a.Request, AbandonTime), err, ctx.Err())
		case unknown && (!refused || a.OnOutage == nil || backends.IsPermanent(err) || a.left(start) == 0):
			_ = Abandon(a.Backend, a.Request, min(quickAbandon, a.Timeout)) // the last resort: if it fails too, the lease runs out by itself
			return g, err
		case unknown:
			if !silent {
				a.OnOutage(err)
			}
			silent = true
			backends.Sleep(ctx, min(back.Next(), a.left(start)))
			continue
		case !errors.As(err, &held) || a.Request.Last:
			return g, err
		}
		if !refused && a.OnWait != nil {
			a.OnWait(held)
		}
		refused = true
		a.pause(ctx, start, back.Next())
		if ctx.Err() != nil {
			return g, err
		}
	}
}

// left is what is left of the time to wait.
func (a *Asker) left(start time.Duration) time.Duration {
	if a.Wait == config.WaitForever {
		return config.WaitForever
	}
	return max(a.Wait-(a.Now()-start), 0)
}

// pause waits until the key may be free, the time to wait is over, or ctx ends; never longer than the backend
// needs to tell, and d where it cannot tell.
func (a *Asker) pause(ctx context.Context, start, d time.Duration) {
	left := a.left(start)
	w, ok := a.Backend.(backends.Waiter)
	if !ok {
		backends.Sleep(ctx, min(d, left))
		return
	}
	if left != config.WaitForever {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left)
		defer cancel()
	}
	if err := w.Wait(ctx, a.Request); err != nil && ctx.Err() == nil {
		backends.Sleep(ctx, min(d, left))
	}
}

// ask sends one acquire, and the same again with the same owner while the answer is not known and the backend timeout
// lasts. It gives nothing back: whoever asks again finds by its owner what an unanswered try has taken.
//
//	nil                           the lease is ours
//	*HeldError, *DoneError, ...   the store positively refused: final here
//	permanent                     not known, and asking again is useless
//	anything else                 not known: ask again
func (a *Asker) ask(ctx context.Context) (Granted, error) {
	giveUp := a.Now() + a.Timeout
	var why error // the last try is often cut short, and an earlier one says more than that it was
	for back := (Backoff{First: 20 * time.Millisecond, Most: 500 * time.Millisecond}); ; {
		g, err := a.once(ctx, giveUp-a.Now())
		if err == nil || backends.Positive(err) {
			return g, err
		}
		if why == nil || !errors.Is(err, context.DeadlineExceeded) {
			why = err
		}
		d := back.Next()
		if backends.IsPermanent(err) || a.Now()+d >= giveUp || !backends.Sleep(ctx, d) {
			return Granted{}, why
		}
	}
}

// once is one exchange. A grant whose lease has already run out on its way is no grant.
func (a *Asker) once(ctx context.Context, bound time.Duration) (Granted, error) {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	g := Granted{SentAt: a.Now()}
	lease, err := a.Backend.Acquire(ctx, a.Request)
	if err != nil {
		return Granted{}, err
	}
	g.Lease = lease
	if took, l := a.Now()-g.SentAt, lease.Grant(); took >= l.TTL-l.Drift {
		return Granted{}, &backends.Error{Op: "take the lease", Backend: a.Backend.Name(),
			Err:    fmt.Errorf("the answer took %s, longer than the lease of %s", ui.Duration(took), ui.Duration(l.TTL)),
			Remedy: "use a longer --ttl"}
	}
	return g, nil
}

// Abandon frees whatever a request may have taken, whether it was answered or not.
func Abandon(b backends.Backend, r backends.Request, bound time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	if err := backends.UntilAnswered(ctx, func() error { return b.Abandon(ctx, r) }); err != nil {
		return AbandonError{err}
	}
	return nil
}

// AbandonError means that an unwanted lease may stay taken until it expires.
type AbandonError struct{ Err error }

func (e AbandonError) Error() string { return e.Err.Error() }

// Backoff grows from first to most, jittered over its upper half, so that many hosts that were refused together do not
// come back together.
type Backoff struct{ First, Most, cur time.Duration }

// Next is the next pause.
func (b *Backoff) Next() time.Duration {
	if b.cur == 0 {
		b.cur = b.First
	}
	d := b.cur/2 + rand.N(b.cur/2+1)
	b.cur = min(2*b.cur, b.Most)
	return d
}
