package run

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/panics"
)

// InterruptedError ends a run whose process was asked to end before the job could start. Nothing is held.
type InterruptedError struct {
	Request error // see Shutdown
}

func (e *InterruptedError) Error() string { return e.Request.Error() }
func (e *InterruptedError) Unwrap() error { return e.Request }

// NestedError is a refusal because of a lease that an enclosing run holds.
type NestedError struct {
	Refusal error
	Key     string
}

func (e *NestedError) Error() string { return e.Refusal.Error() }
func (e *NestedError) Unwrap() error { return e.Refusal }

// Preparer is the part of a [Job] that Ask needs.
type Preparer interface {
	Expect()
	Prepare()
}

// Ask takes the lease, and waits for it if the run may. Without an error the job may start: under Lease, or else without a
// lock. With one, call [Run.Refused].
func (r *Run) Ask(job Preparer) error {
	request, err := r.shutdown.Interrupt(func(ctx context.Context) error { return r.ask(ctx, job) })
	if request != nil {
		return r.withdraw(request, err)
	}
	if err != nil {
		return err
	}

	if r.Lease != nil {
		job.Prepare() // the last store may have been a fallback that is down
	}
	r.Listener.Granted()
	r.emitOutage()
	return nil
}

// withdraw gives back a lease that was granted as the request to end came. err is what asking has returned.
func (r *Run) withdraw(request, err error) error {
	if r.Lease != nil {
		err = r.Lease.Abandon()
		r.Lease = nil
	}
	if errors.As(err, new(holder.AbandonError)) {
		r.Listener.Missed(Abandon, err)
	}

	return &InterruptedError{Request: request}
}

func (r *Run) ask(ctx context.Context, job Preparer) error {
	splayed := r.splay(ctx)
	asking := r.acquisition(job, splayed)
	if r.Spec.BackendTimeout == 0 { // an explicit timeout is a hard limit
		ctx = dial.WithAllowance(ctx)
	}

	blocked := ""
	if r.Spec.AutoTTL != nil || r.Spec.Enclosure != nil {
		asking.Prepare = func(ctx context.Context) { blocked = r.completeRequest(ctx, asking) }
	}

	began := r.clock()
	err := r.take(ctx, asking)
	r.Asked = r.clock() - began

	r.Request, r.Tick, r.Store, r.Lease, r.Outage = asking.Request, asking.Tick, asking.Store, asking.Lease, asking.Outage
	r.unanswered = err != nil && !backends.Positive(err) && !backends.IsPermanent(err)

	switch {
	case panics.Is(err):
		r.Store, r.panicked = nil, true
	case blocked != "" && ExitOf(err) == Skipped:
		return &NestedError{Refusal: err, Key: blocked}
	}
	return err
}

// acquisition returns the way of this run through its stores. It was started so long ago.
func (r *Run) acquisition(job Preparer, ago time.Duration) *storeset.Acquisition {
	o := r.Spec.options()
	o.Clock = r.clock
	o.OnFront, o.OnFree, o.OnOutage = job.Expect, job.Prepare, r.Listener.StoreLost
	if !r.Spec.Script { // that has no hooks, and leaves a crash to the next run
		o.OnCrash = r.emitCrash
	}
	if r.Listener.FollowsWait() {
		o.OnWait = r.Listener.Waiting
	}

	asking := &storeset.Acquisition{Set: r.Stores, Request: r.Request, Options: o, Delay: ago, Anyway: r.Spec.OnUnavailable == RunAnyway}
	asking.OnFallbackDown = func(err error) { r.Listener.Missed(HoldFallback, err) }
	if r.Spec.OnUnavailable != Skip {
		asking.OnStoreDown = r.Listener.StoreDown
	}

	return asking
}

// completeRequest adds to the request what depends on the store. It returns a key in which the runs around this one leave no
// room, or "".
func (r *Run) completeRequest(ctx context.Context, asking *storeset.Acquisition) (blocked string) {
	if r.Spec.AutoTTL != nil {
		asking.Request.TTL = r.Spec.AutoTTL(ctx, asking.Store)
	}

	around := r.Spec.Enclosure
	if around == nil {
		return ""
	}
	asking.Request.Enclosing = around.Runs(ctx, asking.Store)

	keys := r.Spec.Keys()
	i := slices.IndexFunc(keys, func(key holder.Key) bool { return around.Blocks(ctx, asking.Store, key) })
	if i < 0 {
		return ""
	}

	// The run still asks once. The store has the last word, since the enclosing run may use another one.
	asking.Options.Wait, asking.Options.Standby = 0, 0
	asking.Request.Replace = false
	return keys[i].Name
}

// splay waits as long as --splay says, and returns how long that was.
func (r *Run) splay(ctx context.Context) time.Duration {
	splayedBefore := r.Series != nil && r.Series.Begun() // an earlier run of this catch-up
	if r.Spec.Splay == 0 || splayedBefore {
		return 0
	}

	delay := splayOf(r.Spec.Key, r.Spec.Host, r.Spec.Splay)
	r.Listener.Splaying(delay)

	began := r.clock()
	backends.Sleep(ctx, delay)
	return r.clock() - began
}

// splayOf returns a part of d that differs from host to host, but not from run to run.
func splayOf(key, host string, d time.Duration) time.Duration {
	sum := sha256.Sum256([]byte(key + "\x00" + host))
	return time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(d))
}
