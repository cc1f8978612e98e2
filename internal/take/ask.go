// Package take asks stores for a lease. It retries unknown answers, waits for a held lease, and combines several stores.
package take

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// quickAbandon limits the cleanup after an unanswered request, so that the attempt ends within the backend timeout plus a
// second.
const quickAbandon = 700 * time.Millisecond

// AbandonTime limits that cleanup after a signal.
const AbandonTime = time.Second

// Asker asks one backend for one lease.
type Asker struct {
	Backend  backends.Backend
	Request  backends.Request
	Wait     time.Duration // 0 refuses at once, WaitForever never gives up
	Timeout  time.Duration // limits one request, including its retries
	Now      func() time.Duration
	OnWait   func(*backends.HeldError) // called once, before the first wait
	OnOutage func(error)               // called once if the store goes down during the wait; if nil, that ends the wait
}

// Granted is a lease and when it was asked for.
type Granted struct {
	Lease  backends.Lease
	SentAt time.Duration
}

// Acquire returns a lease, a refusal, or an error that means "not known". If ctx ends, there is no lease. It tries to abandon
// whatever an unanswered request may have taken.
//
// It gives up if the first request gets no answer. Once it is waiting, it keeps waiting through an outage.
func (a *Asker) Acquire(ctx context.Context) (Granted, error) {
	if err := ctx.Err(); err != nil {
		return Granted{}, err
	}
	start := a.Now() - a.Request.Waited // the wait for another store counts
	refused, silent := false, false
	for back := (backends.Backoff{First: 25 * time.Millisecond, Most: time.Second}); ; {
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
			_ = Abandon(a.Backend, a.Request, min(quickAbandon, a.Timeout)) // if this fails too, the lease expires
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

// left returns how much longer to wait.
func (a *Asker) left(start time.Duration) time.Duration {
	if a.Wait == config.WaitForever {
		return config.WaitForever
	}
	return max(a.Wait-(a.Now()-start), 0)
}

// pause waits until the key may be free, the wait is over, or ctx ends. If the store fails, it sleeps for d.
func (a *Asker) pause(ctx context.Context, start, d time.Duration) {
	left := a.left(start)
	if left != config.WaitForever {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left)
		defer cancel()
	}
	if err := a.Backend.Wait(ctx, a.Request); err != nil && ctx.Err() == nil {
		backends.Sleep(ctx, min(d, left))
	}
}

// ask repeats a request until it is answered, within the backend timeout. The owner stays the same, so a repetition finds the
// lease that an unanswered request has taken.
func (a *Asker) ask(ctx context.Context) (g Granted, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	err = backends.UntilAnswered(ctx, func() (err error) { g, err = a.once(ctx); return err })
	return g, err
}

// once sends one request. It rejects a lease that expired before the answer arrived.
func (a *Asker) once(ctx context.Context) (Granted, error) {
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
