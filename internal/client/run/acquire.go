package run

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// InterruptedError means that a shutdown was requested before the job could start. The run holds no
// lease.
type InterruptedError struct {
	Request error // describes the shutdown request; see Shutdown
}

func (e *InterruptedError) Error() string { return e.Request.Error() }
func (e *InterruptedError) Unwrap() error { return e.Request }

// NestedError means that a nested run was refused because an enclosing run holds the key.
type NestedError struct {
	Refusal error
	Key     string
}

func (e *NestedError) Error() string { return e.Refusal.Error() }
func (e *NestedError) Unwrap() error { return e.Refusal }

// Preparer is the subset of [Job] that [Run.Ask] calls while it acquires the lease, so that the job
// can do its startup work in advance.
type Preparer interface {
	Expect()
	Prepare()
}

// Ask acquires the lease, waiting for it if the options allow. If Ask returns nil, the job may
// start; r.Lease is then nil only if the job runs without a lock. If Ask returns an error, pass it
// to [Run.Refused].
func (r *Run) Ask(job Preparer) error {
	request, err := r.shutdown.Interrupt(func(ctx context.Context) error { return r.ask(ctx, job) })
	if request != nil {
		return r.withdraw(request, err)
	}
	if err != nil {
		return err
	}

	if r.Lease != nil {
		job.Prepare() // the acquisition may have skipped this callback if the fallback store was unavailable
	}
	r.Listener.Granted()
	r.emitOutage()
	return nil
}

// withdraw cleans up when a shutdown interrupts the run while it is acquiring its lease. If the
// lease was already granted, withdraw releases it. `request` describes the shutdown, and err is the
// error from acquiring the lease.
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
	if r.Spec.BackendTimeout == 0 { // allow extra time for DNS lookups, unless the user has set a timeout
		ctx = dial.WithAllowance(ctx)
	}

	blocked := ""
	if r.Spec.AutoTTL != nil || r.Spec.Enclosure != nil {
		asking.Prepare = func(ctx context.Context) { blocked = r.completeRequest(ctx, asking) }
	}

	reportMisdated := r.misdatedReporter(asking)
	asking.Options.OnBusy = reportMisdated // a wait may never end

	began := r.clock()
	err := r.take(ctx, asking)
	r.Asked = r.clock() - began
	if held, isHeld := errors.AsType[*backends.HeldError](err); isHeld {
		reportMisdated(ctx, held)
	}

	r.Request, r.Tick, r.Store, r.Lease, r.Outage = asking.Request, asking.Tick, asking.Store, asking.Lease, asking.Outage
	r.unanswered = err != nil && !backends.IsRefusal(err) && !backends.IsPermanent(err)

	switch {
	case panics.Is(err):
		r.Store, r.panicked = nil, true
	case blocked != "" && ExitOf(err) == Skipped:
		return &NestedError{Refusal: err, Key: blocked}
	case err == nil:
		r.syncAttempt(ctx)
	default:
		r.Stores.CloseTwin(ctx, r.Request, err)
	}
	return err
}

// misdatedReporter returns a function that passes a refusal to Listener.Misdated if a date in the
// future caused it, at most once per clock hour.
func (r *Run) misdatedReporter(asking *storeset.Acquisition) func(context.Context, *backends.HeldError) {
	var hour atomic.Int32

	return func(ctx context.Context, held *backends.HeldError) {
		dates := held.Dates
		if !dates.Blocks || hour.Swap(dates.Hour) == dates.Hour {
			return
		}

		store, owner := asking.Store, asking.Request.Owner
		r.Listener.Misdated(held, func() bool {
			first, err := holder.Call(ctx, r.Spec.Timeout(), func(ctx context.Context) (bool, error) {
				return store.FirstToWarn(ctx, r.Spec.Key, fmt.Sprint("future ", dates.Hour), owner)
			})
			return first || err != nil
		})
	}
}

// syncAttempt keeps a power failure from erasing an attempt that counts towards Spec.Attempts. If
// the sync fails, the job still starts, because the attempt has already been counted.
func (r *Run) syncAttempt(ctx context.Context) {
	if r.Lease == nil || r.Spec.Attempts == 0 {
		return
	}
	if err := r.Lease.SyncAttempt(ctx); err != nil && ctx.Err() == nil {
		r.Listener.Missed(SyncAttempt, err)
	}
}

// acquisition returns the Acquisition that obtains this run's lease from its stores. ago is the
// time since the run started.
func (r *Run) acquisition(job Preparer, ago time.Duration) *storeset.Acquisition {
	o := r.Spec.options()
	o.Clock = r.clock
	o.OnFront, o.OnFree, o.OnOutage = job.Expect, job.Prepare, r.Listener.StoreLost
	if !r.Spec.Script { // a script's lease has no hooks, so the next run reports the crash instead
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

// completeRequest fills in the request fields that require an open store: the automatic TTL and the
// list of enclosing runs. (A run encloses this run if its job started this run.)
//
// If enclosing runs hold every slot of a requested key, waiting for that key would deadlock.
// completeRequest then disables waiting and returns the key's name. Otherwise it returns "".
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

	// An enclosing run (one whose job started this run) appears to hold the key, so disable waiting
	// to avoid a deadlock. The request is still worth sending, because the enclosing run's lease
	// may be in a different store.
	asking.Options.Wait, asking.Options.Standby = 0, 0
	asking.Request.Replace = false
	return keys[i].Name
}

// splay sleeps for this host's --splay delay, and returns the time slept.
func (r *Run) splay(ctx context.Context) time.Duration {
	splayedBefore := r.Series != nil && r.Series.Begun() // only the first run of a catch-up series sleeps
	if r.Spec.Splay == 0 || splayedBefore {
		return 0
	}

	delay := splayOf(r.Spec.Key, r.Spec.Host, r.Spec.Splay)
	r.Listener.Splaying(delay)

	began := r.clock()
	retry.Sleep(ctx, delay)
	return r.clock() - began
}

// splayOf returns a delay shorter than d that varies between hosts, but is constant for a given key
// and host.
func splayOf(key, host string, d time.Duration) time.Duration {
	sum := sha256.Sum256([]byte(key + "\x00" + host))
	return time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(d))
}
