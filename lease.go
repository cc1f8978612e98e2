package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/caught"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/take"
	"github.com/lockrun/lockrun/internal/ui"
)

// newRequest returns a request with a new owner.
func newRequest(cfg *config.Config) backends.Request {
	host, _ := os.Hostname() // only shown to people, so the run can do without it
	return backends.Request{
		Key: cfg.Key, Owner: backends.NewOwner(), Holder: cfg.Holder, Host: host, PID: os.Getpid(),
		TTL: cfg.TTL, HoldAtLeast: cfg.HoldAtLeast, RunID: cfg.RunID, Schedule: cfg.Schedule, Slots: cfg.Slots,
		Loose: cfg.Verb == "acquire", Minded: cfg.WhilePID != 0,
	}
}

// interrupted is the error of a run that a signal ended before it had the lease.
type interrupted syscall.Signal

func (interrupted) Error() string { return "ended by a signal while waiting for the lease" }

var errNoAnswer = errors.New("the store did not answer in time")

// splay waits as long as --splay says.
func (r *runner) splay() error {
	if r.cfg.Splay == 0 {
		return nil
	}
	d, start := splayOf(r.req.Key, r.req.Host, r.cfg.Splay), boottime.Now()
	r.ui.Notice("waiting %s before the start (--splay)", ui.Duration(d))
	if sig := r.signals.Await(nil, time.After(d)); sig != 0 {
		return interrupted(sig)
	}
	r.splayed = boottime.Now() - start
	return nil
}

// splayOf returns a part of d that differs from host to host, but not from run to run.
func splayOf(key, host string, d time.Duration) time.Duration {
	sum := sha256.Sum256([]byte(key + "\x00" + host))
	return time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(d))
}

// acquire takes the lease. A signal interrupts it at any moment, and then nothing is held.
func (r *runner) acquire() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var err error
	next, answered := *r, make(chan struct{}) // a copy, because a stuck request may outlive this call
	go func() {
		defer close(answered)
		err = next.ask(ctx)
	}()
	sig := r.signals.Await(answered, nil)
	if sig == 0 {
		sig = r.signals.Pending()
	}
	if sig == 0 {
		*r = next
		return err
	}
	cancel()
	undone := make(chan struct{})
	go func() {
		defer close(undone)
		if <-answered; next.lease != nil {
			err, next.lease = take.Abandon(next.store, next.req, take.AbandonTime), nil
		}
	}()
	r.signals.Await(undone, time.After(take.AbandonTime+200*time.Millisecond))
	var failure error = take.AbandonError{Err: errNoAnswer}
	select {
	case <-undone:
		*r, failure = next, err
	default:
	}
	if errors.As(failure, new(take.AbandonError)) {
		r.ui.Warn("cannot release the lock, so %q may stay taken for %s: %v", r.req.Key, ui.Duration(r.req.TTL), failure)
	}
	return interrupted(sig)
}

// ask opens the store, completes the request and asks for the lease.
func (r *runner) ask(ctx context.Context) (err error) {
	defer caught.Panic(func(bug error) { r.store, err = nil, bug })
	if r.store, err = r.open(r.cfg); err != nil {
		return err
	}
	if r.cfg.Schedule != "" && r.req.RunID == "" { // the fallback keeps the id that the backend gave
		if r.req.RunID, err = r.tick(ctx); err != nil {
			return err
		}
	}
	if r.cfg.AutoTTL {
		r.req.TTL = r.autoTTL(ctx)
		r.cfg = r.cfg.WithTTL(r.req.TTL)
	}
	a := &take.Asker{Backend: r.store, Request: r.req, Wait: r.cfg.Wait, Timeout: r.cfg.BackendTimeout, Now: boottime.Now}
	a.OnWait = func(h *backends.HeldError) { r.ui.Notice("waiting: %v", h) }
	if r.cfg.OnUnavail != "run" && r.cfg.OnUnavail != "fallback" {
		a.OnOutage = func(err error) { r.ui.Notice("still waiting, but the store does not answer: %v", err) }
	}
	g, err := a.Acquire(ctx)
	r.req.Waited = a.Request.Waited
	if err == nil {
		r.lease = newKeeper(g.Lease, newTiming(g.Lease.Grant(), r.cfg), g.SentAt, boottime.Now)
		r.ui.Info("took token %d of %q on %s (waited %s)", g.Lease.Grant().Token, r.req.Key, r.store.Name(), ui.Duration(r.req.Waited))
	}
	return err
}

// tick returns the tick of --schedule that lockrun was started for, by the store's clock.
func (r *runner) tick(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.BackendTimeout)
	defer cancel()
	var now time.Time
	err := backends.UntilAnswered(ctx, func() (err error) { now, err = r.store.Now(ctx); return err })
	if err != nil {
		return "", err
	}
	return schedule.TickOf(r.cfg.Schedule, now.Add(-r.splayed))
}

// autoTTL derives the TTL from the key's history. If the store is down, the request for the lease will report it.
func (r *runner) autoTTL(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.BackendTimeout)
	defer cancel()
	runs, err := r.store.History(ctx, backends.Query{Key: r.req.Key, Outcomes: []backends.Outcome{backends.Succeeded}, Limit: config.AutoTTLRuns})
	ttl := config.TTLFor(runs)
	if err != nil {
		r.ui.Warn("cannot read the history, so --ttl auto is %s: %v", ui.Duration(ttl), err)
	} else {
		r.ui.Info("--ttl auto is %s, from %d successful runs", ui.Duration(ttl), len(runs))
	}
	return ttl
}

// fallBack takes the fallback's lease, because the backend did not answer.
func (r *runner) fallBack(outage error) error {
	r.close()
	r.outage, r.open = outage, openFallback
	err := r.acquire()
	switch codeOf(err) {
	case codeOK:
		r.ui.Warn("%v; using the fallback (%s) instead, so another host may run this job at the same time, and there is no token",
			outage, r.cfg.Fallback.Shown())
		r.observers.Event(config.EventFallback, r.record("", r.withOutage("")))
	case codeUnavailable:
		err = fmt.Errorf("%w; nor did the fallback answer: %w", outage, err)
	}
	return err
}

// release releases the lease and returns the store's time. It tries even if the lease counts as lost: the store may still have
// it, and then the next run need not wait for it to expire.
func (r *runner) release(end backends.End) (time.Time, error) {
	r.lease.stop()
	end.Reason, end.Output, end.At = r.withOutage(end.Reason), r.keptOutput(end.Outcome), new(time.Time)
	limit := r.cfg.BackendTimeout
	if end.Outcome == backends.Lost {
		limit = min(limit, 2*time.Second)
	}
	if err := r.untilAnswered(limit, func(ctx context.Context) error { return r.lease.Release(ctx, end) }); err != nil {
		return time.Time{}, err
	}
	return *end.At, nil
}

// untilAnswered repeats a request at the end of a run, within the limit. A signal that asks lockrun to exit leaves it a second.
func (r *runner) untilAnswered(limit time.Duration, request func(context.Context) error) error {
	if r.hurried {
		limit = min(limit, time.Second)
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	over, result := detach(ctx, func() error {
		return backends.UntilAnswered(ctx, func() error { return request(ctx) })
	})
	for r.signals.Await(over, nil) != 0 {
		r.hurried = true
		time.AfterFunc(time.Second, cancel)
	}
	return <-result
}

// detach calls f in the background, because a client library may hang whatever its context says. The result is ready when over
// is closed, which is shortly after ctx ends at the latest.
func detach(ctx context.Context, f func() error) (over chan struct{}, result chan error) {
	over, result = make(chan struct{}), make(chan error, 1)
	var once sync.Once
	finish := func(err error) { once.Do(func() { result <- err; close(over) }) }
	stop := context.AfterFunc(ctx, func() {
		time.Sleep(100 * time.Millisecond) // the error of f would explain more
		finish(errNoAnswer)
	})
	go func() {
		defer stop()
		defer caught.Panic(finish)
		finish(f())
	}()
	return over, result
}

// close closes the store. It releases nothing.
func (r *runner) close() {
	if r.store == nil || r.lease != nil && r.lease.panicked() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	over, _ := detach(ctx, r.store.Close)
	<-over
}
